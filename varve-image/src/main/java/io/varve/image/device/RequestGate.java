// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import java.io.IOException;
import java.util.concurrent.Semaphore;

/// Lets requests pass until a caller holds them back. Any thread may end a request or a hold.
///
/// It is fair: with overlapping requests, a `StampedLock` would never let the holder in.
public final class RequestGate {
  private static final int ALL = Integer.MAX_VALUE;

  private final Semaphore permits = new Semaphore(ALL, true);

  public void enter() {
    permits.acquireUninterruptibly();
  }

  /// Returns false instead of waiting.
  public boolean tryEnter() {
    return !permits.hasQueuedThreads() && permits.tryAcquire();
  }

  public void leave() {
    permits.release();
  }

  /// Waits for the requests in flight, and blocks later ones until [#release].
  public void hold() {
    permits.acquireUninterruptibly(ALL);
  }

  public void release() {
    permits.release(ALL);
  }

  /// A call of [BlockIo#tryWrite].
  @FunctionalInterface
  public interface WriteAttempt {
    Attempt run() throws IOException;
  }

  /// Tries a write unless the gate is held. A write that starts stays inside until it has ended.
  public Attempt tryWrite(WriteAttempt write, AsyncIo async) throws IOException {
    if (!tryEnter()) {
      return Attempt.WOULD_BLOCK;
    }
    Attempt attempt = Attempt.WOULD_BLOCK;
    try {
      attempt = write.run();
      return attempt;
    } finally {
      if (attempt == Attempt.STARTED) {
        async.onWriteEnd(this::leave);
      } else {
        leave();
      }
    }
  }
}
