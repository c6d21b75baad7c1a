// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import java.io.IOException;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/// The flushes that guests ask for, in rounds, one after the other. A caller shares the round that
/// is under way if nothing has changed since it was sealed, else the next; and what becomes of it:
/// an error is told to each caller.
///
/// **Threads.** Any.
final class FlushRounds {
  /// Makes durable what was changed before it was called.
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
  private @Nullable Round underWay;

  /// @param unchanged true if `host` has begun to take out what is to be durable, and nothing has
  ///   changed since
  FlushRounds(BooleanSupplier unchanged, Host host) {
    this.unchanged = unchanged;
    this.host = host;
  }

  /// Callers that wait for a round now.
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
      Round mine = underWay != null && unchanged.getAsBoolean() ? underWay : next;
      if (mine == null) {
        mine = new Round();
        next = mine;
      }
      while (!mine.ended) {
        if (underWay != null) {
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

  /// Others may come and wait meanwhile.
  private void run(Round round) {
    next = null;
    underWay = round;
    lock.unlock();
    try {
      host.flush();
      round.durable = true;
    } catch (IOException e) {
      round.failure = e;
    } finally {
      lock.lock();
      round.ended = true;
      underWay = null;
      ended.signalAll();
    }
  }
}
