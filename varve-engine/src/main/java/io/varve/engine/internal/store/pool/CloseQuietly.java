// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import java.io.Closeable;
import java.io.IOException;

/// Runs an action, then closes the resource and ignores close errors. The action must flush, so
/// that a failed close cannot lose its changes.
public final class CloseQuietly {
  private CloseQuietly() {}

  /// @param <C> the resource
  /// @param <T> the result
  @FunctionalInterface
  public interface Work<C, T> {
    T run(C open) throws IOException;
  }

  /// Runs the action, and closes the resource even if it throws.
  public static <C extends Closeable, T> T by(C open, Work<? super C, T> work) throws IOException {
    try {
      return work.run(open);
    } finally {
      try {
        open.close();
      } catch (IOException _) {
        // At worst this leaks clusters, which a check reclaims.
      }
    }
  }
}
