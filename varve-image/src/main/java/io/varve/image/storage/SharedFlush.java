// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/// Serializes the flushes of one descriptor. The kernel reports a writeback error only once per
/// descriptor, so of several concurrent flushes one would fail and the others would falsely
/// succeed.
///
/// Group commit: any flush that starts after a call satisfies it. Callers that arrive during a
/// flush share the next one, so any number of concurrent callers need two flushes.
///
/// A failure is permanent: all waiting and later callers receive it.
final class SharedFlush {
  /// Makes all writes that preceded the call durable.
  @FunctionalInterface
  interface Host {
    void flush() throws IOException;
  }

  private final Host host;
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition ended = lock.newCondition();

  /// Number of the flush that began last.
  private long begun;

  /// Number of the last flush that made its data durable.
  private long durable;

  private boolean running;

  /// True if there has been a write since the last flush began. Initially true, because the page
  /// cache may hold dirty data from earlier openers.
  private volatile boolean changed = true;

  private volatile @Nullable SystemCallException failure;

  SharedFlush(Host host) {
    this.host = host;
  }

  /// The error of the failed flush, or null if none has failed.
  @Nullable SystemCallException failure() {
    return failure;
  }

  /// The number of callers waiting for the running flush.
  int waiting() {
    lock.lock();
    try {
      return lock.getWaitQueueLength(ended);
    } finally {
      lock.unlock();
    }
  }

  /// Records a write. Call it after the write, so that a concurrent flush is not assumed to cover
  /// it.
  void changed() {
    changed = true;
  }

  /// False if all that was written through this descriptor is durable.
  boolean isNeeded() {
    lock.lock();
    try {
      return changed || running || durable < begun;
    } finally {
      lock.unlock();
    }
  }

  /// Returns once everything is durable that was written before the call.
  ///
  /// @throws SystemCallException if this flush or an earlier one failed
  void flush() throws IOException {
    lock.lock();
    try {
      long needed = begun + 1;
      while (durable < needed) {
        SystemCallException failed = failure;
        if (failed != null) {
          throw failed;
        }
        if (running) {
          ended.awaitUninterruptibly();
        } else {
          flushHost();
        }
      }
    } finally {
      lock.unlock();
    }
  }

  /// Releases the lock during the flush, so that other callers can queue up.
  private void flushHost() throws IOException {
    running = true;
    long number = ++begun;
    boolean done = false;
    changed = false;
    lock.unlock();
    try {
      host.flush();
      done = true;
    } catch (SystemCallException e) {
      failure = e;
      throw e;
    } finally {
      lock.lock();
      running = false;
      if (done) {
        durable = number;
      }
      ended.signalAll();
    }
  }
}
