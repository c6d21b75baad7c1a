// SPDX-License-Identifier: Apache-2.0
package io.varve.image.foreign;

import io.varve.image.UnsupportedImageException;
import io.varve.image.storage.Storage;
import java.io.IOException;

/// Opens the extent files of a VMDK descriptor. Their names are untrusted, so the implementation
/// decides which files may be opened.
@FunctionalInterface
public interface ExtentSource {
  /// Refuses all extent files, so the VMDK must be self-contained.
  ExtentSource NONE =
      name -> {
        throw new UnsupportedImageException(
            "the extent '" + name + "' lies in another file, but none may be opened here");
      };

  /// Opens the file of that name, as written in the descriptor: absolute, or relative to the
  /// directory of the descriptor. The caller closes it.
  Storage open(String name) throws IOException;
}
