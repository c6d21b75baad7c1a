// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.io;

import io.varve.ffi.aio.IoRing;
import java.util.concurrent.BlockingDeque;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.function.Consumer;

/// Rings for threads that wait for their own transfers. Thread-safe.
public final class RingPool {
  private static final int ENTRIES = 32;
  private static final int MAX_IDLE = 64;
  private static final BlockingDeque<IoRing> IDLE = new LinkedBlockingDeque<>(MAX_IDLE);

  private RingPool() {}

  /// Lets `transfers` fill a ring, and waits for them. Does nothing if io_uring is unavailable.
  public static void run(Consumer<IoRing> transfers) {
    IoRing ring = IoRing.isEnabled() ? IDLE.pollFirst() : null;
    if (ring == null) {
      ring = IoRing.open(ENTRIES);
    }
    if (ring == null) {
      return;
    }
    try {
      transfers.accept(ring);
    } finally {
      ring.drain();
      if (!IDLE.offerFirst(ring)) {
        ring.close();
      }
    }
  }
}
