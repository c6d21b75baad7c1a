// SPDX-License-Identifier: Apache-2.0
package io.varve.api;

import java.io.Closeable;
import java.io.IOException;
import java.io.OutputStream;

/// A result that is a stream of bytes instead of JSON. The receiver must close it.
public interface Download extends Streamed, Closeable {
  /// The file name to suggest to the user. It may come from a guest, so it is untrusted.
  String name();

  /// Writes the content, once.
  void writeTo(OutputStream out) throws IOException;
}
