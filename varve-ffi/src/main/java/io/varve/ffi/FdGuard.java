// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import java.nio.channels.ClosedChannelException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLongFieldUpdater;

/// Keeps a descriptor's number from being closed, and given to another file, while a call uses it.
///
/// Calls [#enter()] and [#leave()] in pairs and never wait for each other. The first [#shut()]
/// turns later callers away, waits until the last running call has left, and is told to close;
/// everyone else's `shut` waits for that as well. So once `close` has returned nothing runs on the
/// file, and its locks are gone.
///
/// [Fd] extends it, and the count is a plain field. Each further object would be one more miss of
/// the processor's cache in a read from one of a thousand files.
class FdGuard {
  private static final AtomicLongFieldUpdater<FdGuard> STATE =
      AtomicLongFieldUpdater.newUpdater(FdGuard.class, "state");

  private static final long SHUT = 1L << 62;

  /// Running calls, plus SHUT once nobody may enter.
  private volatile long state;

  private final CountDownLatch idle = new CountDownLatch(1);

  void enter() throws ClosedChannelException {
    if (STATE.getAndIncrement(this) >= SHUT) {
      leave();
      throw new ClosedChannelException();
    }
  }

  void leave() {
    if (STATE.decrementAndGet(this) == SHUT) {
      idle.countDown();
    }
  }

  /// Shuts and waits for the running calls. True for the one caller who must close the descriptor.
  boolean shut() {
    long before = STATE.getAndUpdate(this, now -> now | SHUT);
    boolean first = (before & SHUT) == 0;
    if (before == 0) {
      idle.countDown();
    }
    awaitIdle();
    return first;
  }

  private void awaitIdle() {
    boolean interrupted = false;
    while (true) {
      try {
        idle.await();
        break;
      } catch (InterruptedException _) {
        // A descriptor that is half closed helps nobody: finish, then hand the interrupt on.
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
