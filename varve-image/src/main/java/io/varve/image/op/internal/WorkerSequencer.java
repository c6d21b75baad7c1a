// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import java.util.concurrent.atomic.AtomicReferenceArray;
import java.util.concurrent.locks.LockSupport;

/// Runs workers one at a time, in the order of their sequence numbers. Each number is awaited by
/// one thread, and no two numbers that are awaited at a time are `workers` or more apart.
final class WorkerSequencer {
  private final boolean ordered;

  /// The waiting threads, indexed by sequence number modulo the worker count.
  private final AtomicReferenceArray<Thread> waiting;

  private volatile long current;
  private volatile boolean stopped;

  /// @param ordered false disables the ordering
  /// @param workers how many threads there are at most
  WorkerSequencer(boolean ordered, int workers) {
    this.ordered = ordered;
    this.waiting = new AtomicReferenceArray<>(workers);
  }

  /// Waits for this number's turn. Returns false if another worker has failed.
  boolean await(long number) {
    if (!ordered) {
      return !stopped;
    }
    int slot = slot(number);
    boolean interrupted = false;
    waiting.set(slot, Thread.currentThread());
    while (current != number && !stopped) {
      LockSupport.park(this);
      interrupted |= Thread.interrupted();
    }
    waiting.set(slot, null);
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
    return !stopped;
  }

  void done(long number) {
    current = number + 1;
    // Wake only the next thread; needless wakeups take CPU time from the workers.
    LockSupport.unpark(waiting.get(slot(number + 1)));
  }

  void stop() {
    stopped = true;
    for (int i = 0; i < waiting.length(); i++) {
      LockSupport.unpark(waiting.get(i));
    }
  }

  boolean stopped() {
    return stopped;
  }

  private int slot(long number) {
    return (int) (number % waiting.length());
  }
}
