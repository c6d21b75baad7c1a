// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import java.io.IOException;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/// Group commit for guest flushes. A caller joins the running flush if nothing has changed since
/// that was sealed, and otherwise the next one. All callers of a flush get its result, including
/// any error.
///
/// **Threads.** Any.
final class FlushRounds {
  /// Makes all changes that preceded the call durable.
  @FunctionalInterface
  interface Host {
    void flush() throws IOException;
  }

  private static final class Round {
    private boolean ended;
    private boolean durable;
    private @Nullable IOException failure;
  }

  private final BooleanSupplier unchanged;
  private final Host host;
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition ended = lock.newCondition();
  private @Nullable Round next;
  private @Nullable Round running;

  /// @param unchanged true if the running flush has sealed its changes, and there have been none
  ///   since
  FlushRounds(BooleanSupplier unchanged, Host host) {
    this.unchanged = unchanged;
    this.host = host;
  }

  /// The number of callers waiting for a flush.
  int waiting() {
    lock.lock();
    try {
      return lock.getWaitQueueLength(ended);
    } finally {
      lock.unlock();
    }
  }

  /// Returns once everything is durable that was changed before the call.
  void flush() throws IOException {
    lock.lock();
    try {
      Round mine = running != null && unchanged.getAsBoolean() ? running : next;
      if (mine == null) {
        mine = new Round();
        next = mine;
      }
      while (!mine.ended) {
        if (running != null) {
          ended.awaitUninterruptibly();
        } else {
          run(mine);
        }
      }
      if (!mine.durable) {
        throw mine.failure != null ? mine.failure : new IOException("the flush broke off");
      }
    } finally {
      lock.unlock();
    }
  }

  /// Releases the lock during the flush, so that other callers can queue up.
  private void run(Round round) {
    next = null;
    running = round;
    lock.unlock();
    try {
      host.flush();
      round.durable = true;
    } catch (IOException e) {
      round.failure = e;
    } finally {
      lock.lock();
      round.ended = true;
      running = null;
      ended.signalAll();
    }
  }
}
