// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.storage.io.PendingWrite;
import java.io.Closeable;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/// All locking of a layer. It also tracks whether the layer may have changed since the last epoch
/// was sealed.
///
/// | mode | concurrent with | used for |
/// |---|---|---|
/// | [#shared] | [#shared] | index lookups |
/// | [#inData] | [#shared] | reads of data, and writes that change no index |
/// | [#beside] | all but [#alone] | vectored writes, and allocating writes |
/// | [#settle] | [#beside] | a brief index update within such a write |
/// | [#alone] | nothing | every other change |
///
/// A thread in [#alone] may enter any other mode. A thread in [#inData] must enter none.
final class LayerLock {
  interface Step<T extends @Nullable Object> {
    T run() throws IOException;
  }

  interface Lookup<T extends @Nullable Object, E extends Exception> {
    T run() throws E;
  }

  interface Change {
    void run() throws IOException;
  }

  private static final int MOST_TURNS = 1000;

  private final ReentrantReadWriteLock index = new ReentrantReadWriteLock();

  /// Counts the threads in [#inData], while no thread holds the index lock exclusively.
  private final ReadCounters inData = new ReadCounters();

  /// Held shared by writes in flight, which may have clusters that are reserved but not yet
  /// referenced. An exclusive step waits for those before it locks the index, so it blocks reads
  /// only for its own duration.
  private final ReentrantReadWriteLock writesInFlight = new ReentrantReadWriteLock();

  private final @Nullable BooleanSupplier suspended;
  private Change beforeUnlock = () -> {};
  private volatile boolean unchanged;
  private final AtomicLong exclusiveSteps = new AtomicLong();

  LayerLock() {
    this(null);
  }

  /// @param suspended true while fault injection has suspended a change, and the thread that will
  ///   resume it may need to read first; null without fault injection
  LayerLock(@Nullable BooleanSupplier suspended) {
    this.suspended = suspended;
  }

  <T extends @Nullable Object, E extends Exception> T shared(Lookup<T, E> lookup) throws E {
    boolean locked = share();
    try {
      return lookup.run();
    } finally {
      if (locked) {
        index.readLock().unlock();
      }
    }
  }

  /// Acquires the shared lock. Returns false, without it, if the exclusive holder is suspended.
  private boolean share() {
    if (suspended == null) {
      index.readLock().lock();
      return true;
    }
    while (!index.readLock().tryLock()) {
      if (suspended.getAsBoolean()) {
        return false;
      }
      Thread.onSpinWait();
    }
    return true;
  }

  /// Runs a data transfer. A step that modifies data must call [#changed()].
  <T extends @Nullable Object> T inData(Step<T> step) throws IOException {
    int entered = inData.enter();
    if (entered < 0) {
      return shared(step::run);
    }
    try {
      return step.run();
    } finally {
      inData.leave(entered);
    }
  }

  /// Like [#inData], but returns null instead of waiting.
  <T> @Nullable T tryInData(Step<@Nullable T> step) throws IOException {
    int entered = inData.enter();
    if (entered < 0) {
      return null;
    }
    try {
      return step.run();
    } finally {
      inData.leave(entered);
    }
  }

  /// Prepares a write that counts as [#beside] until it has ended. Null if it would wait.
  @Nullable PendingWrite prepareBeside(PendingWrite.Preparation preparation) throws IOException {
    return PendingWrite.under(writesInFlight, preparation, this::changed);
  }

  /// The number of [#alone] steps that have begun.
  long exclusiveSteps() {
    return exclusiveSteps.get();
  }

  /// True if [#beside] would wait.
  boolean isExclusiveWanted() {
    return writesInFlight.isWriteLocked() || writesInFlight.hasQueuedThreads();
  }

  <T extends @Nullable Object> T beside(Step<T> step) throws IOException {
    writesInFlight.readLock().lock();
    try {
      return step.run();
    } finally {
      writesInFlight.readLock().unlock();
    }
  }

  /// Runs a step with the index locked exclusively. A step with a guest-visible effect must call
  /// [#changed()].
  <T extends @Nullable Object> T settle(Step<T> step) throws IOException {
    index.writeLock().lock();
    boolean first = index.getWriteHoldCount() == 1;
    try {
      if (first) {
        inData.shut();
      }
      return step.run();
    } finally {
      if (first) {
        inData.open();
      }
      index.writeLock().unlock();
    }
  }

  /// Records that all changes so far are being sealed. The caller holds the index lock exclusively.
  void seal() {
    unchanged = true;
  }

  <T extends @Nullable Object> T alone(Step<T> step) throws IOException {
    writesInFlight.writeLock().lock();
    try {
      return publish(() -> {
        exclusiveSteps.incrementAndGet();
        return step.run();
      });
    } finally {
      writesInFlight.writeLock().unlock();
    }
  }

  /// Like [#settle], for a step that changes the index. Runs [#beforeUnlock] before another thread
  /// can see the change, also if the step fails halfway.
  <T extends @Nullable Object> T publish(Step<T> step) throws IOException {
    return settle(() -> {
      try (Closeable _ = this::endChange) {
        return step.run();
      }
    });
  }

  private void endChange() throws IOException {
    changed();
    if (index.getWriteHoldCount() == 1) {
      beforeUnlock.run();
    }
  }

  /// Set once, before the layer is shared between threads.
  void beforeUnlock(Change action) {
    beforeUnlock = action;
  }

  void change(Change change) throws IOException {
    alone(() -> {
      change.run();
      return true;
    });
  }

  /// Records a change. The caller holds the lock.
  void changed() {
    if (unchanged) {
      unchanged = false;
    }
  }

  /// True if nothing has changed since the last call of [#seal].
  boolean isUnchanged() {
    return unchanged;
  }

  /// True if this thread holds the index lock exclusively.
  boolean isMine() {
    return index.isWriteLockedByCurrentThread();
  }

  /// Yields to waiting threads between the parts of a long change, which would otherwise reacquire
  /// the lock before they wake up.
  @SuppressWarnings("ThreadPriorityCheck") // Best-effort fairness is enough.
  void giveWay() {
    for (int i = 0; i < MOST_TURNS && othersWait(); i++) {
      Thread.yield();
    }
  }

  /// True if threads are waiting, and this thread does not still hold the lock for an enclosing
  /// step.
  boolean othersWait() {
    return !isMine() && isAwaited();
  }

  boolean isAwaited() {
    return index.hasQueuedThreads() || writesInFlight.hasQueuedThreads();
  }
}
