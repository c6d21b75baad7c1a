// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import java.io.Closeable;
import java.io.IOException;

/// Verifies the ranges of a snapshot that its caller is about to read. Thread-safe.
public interface ReadVerifier extends Closeable {
  /// Compares the blocks that a range overlaps with their checksums, and records any damage.
  ///
  /// @throws io.varve.engine.DamagedException if the range is damaged
  void verify(long offset, long length) throws IOException;
}
