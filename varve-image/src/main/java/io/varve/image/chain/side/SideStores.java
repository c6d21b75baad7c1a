// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import io.varve.image.storage.Storage;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// Locates and modifies the files of a chain index.
public interface SideStores {
  /// The file of that name, or null if there is none.
  @Nullable Storage open(String name, boolean write) throws IOException;

  /// Creates an empty file, replacing any file of that name.
  Storage create(String name) throws IOException;

  void rename(String from, String to) throws IOException;

  void delete(String name) throws IOException;

  /// Deletes what an interrupted writer left of a family, apart from these two files.
  void sweep(String family, String records, String pages) throws IOException;

  /// Returns true if [#sweep] deletes the file of that name.
  static boolean isObsolete(String name, String family, String records, String pages) {
    boolean ours = name.endsWith(".map") || name.endsWith(".new") || name.endsWith(".pages");
    return ours && name.startsWith(family) && !name.equals(records) && !name.equals(pages);
  }
}
