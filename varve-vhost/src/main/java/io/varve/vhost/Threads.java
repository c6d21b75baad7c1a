// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import java.time.Duration;

/// Waiting for threads that use guest memory, which must not be abandoned.
final class Threads {
  private static final Duration PERIOD = Duration.ofMillis(100);

  private Threads() {}

  /// Waits until a thread has ended, and keeps an interrupt for later.
  ///
  /// @param meanwhile runs periodically while the thread is alive
  static void join(Thread thread, Runnable meanwhile) {
    boolean interrupted = false;
    while (thread.isAlive()) {
      try {
        if (!thread.join(PERIOD)) {
          meanwhile.run();
        }
      } catch (InterruptedException _) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
