// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.EngineConfig;
import java.time.Duration;
import java.util.concurrent.CancellationException;

/// Interruptible waiting in the caller's thread.
public final class Waits {
  private Waits() {}

  /// Pauses between two attempts to take a lock.
  ///
  /// @throws CancellationException if the thread was interrupted
  public static void pause(EngineConfig config, Duration time) {
    config.pause().pause(time);
    requireWanted();
  }

  /// Cancels a wait or a job if its thread was interrupted. The interrupt flag stays set.
  public static void requireWanted() {
    if (Thread.currentThread().isInterrupted()) {
      throw new CancellationException("the thread was interrupted");
    }
  }
}
