// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import java.io.IOException;
import java.util.NoSuchElementException;

/// Looks at images that another program may change meanwhile, such as another home that has the
/// same image on external storage.
public final class ConcurrentReadRetry {
  private static final int MOST = 20;

  private ConcurrentReadRetry() {}

  /// Looks once more where a snapshot that was found a moment before is gone.
  ///
  /// @param look changes nothing
  public static <T> T steady(Problems.Body<T> look) throws IOException {
    for (int i = 0; i < MOST; i++) {
      try {
        return look.run();
      } catch (NoSuchElementException _) {
        // Another program has deleted it, or put the list of snapshots elsewhere.
      }
    }
    throw new BusyException(
        ProblemCode.BUSY, "another program keeps changing the image", "Try again later.");
  }
}
