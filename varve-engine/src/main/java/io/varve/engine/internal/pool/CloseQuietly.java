// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import java.io.Closeable;
import java.io.IOException;

/// Work on an open file that is durable when it ends. A close that fails then undoes nothing, so
/// that it is no failure of the work.
public final class CloseQuietly {
  private CloseQuietly() {}

  /// @param <C> what is open
  /// @param <T> what comes of the work
  @FunctionalInterface
  public interface Work<C, T> {
    T run(C open) throws IOException;
  }

  /// Does the work and closes what is open, however it ends.
  public static <C extends Closeable, T> T by(C open, Work<? super C, T> work) throws IOException {
    try {
      return work.run(open);
    } finally {
      try {
        open.close();
      } catch (IOException _) {
        // At most clusters are leaked, which a check gives back.
      }
    }
  }
}
