// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import java.io.IOException;
import java.util.NoSuchElementException;

/// Retries reads of an image that another process may be changing, such as another home that shares
/// an image on external storage.
public final class ConcurrentReadRetry {
  private static final int MAX_ATTEMPTS = 20;

  private ConcurrentReadRetry() {}

  /// Retries if a snapshot disappears during the read.
  ///
  /// @param read must have no side effects
  public static <T> T steady(Problems.Body<T> read) throws IOException {
    for (int i = 0; i < MAX_ATTEMPTS; i++) {
      try {
        return read.run();
      } catch (NoSuchElementException _) {
        // Another process deleted it or moved the snapshot table.
      }
    }
    throw new BusyException(
        ProblemCode.BUSY, "another program keeps changing the image", "Try again later.");
  }
}
