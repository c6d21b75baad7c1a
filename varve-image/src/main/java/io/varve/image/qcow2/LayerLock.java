// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.storage.io.PendingWrite;
import java.io.Closeable;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/// The lock of a layer, taken here and nowhere else. It knows whether the layer may have changed
/// since an epoch was sealed.
///
/// | | beside | for |
/// |---|---|---|
/// | [#shared] | [#shared] | looks at the index |
/// | [#inData] | [#shared] | reads of data, and writes that change no index |
/// | [#beside] | all but [#alone] | vectored writes, and writes that change the index in moments |
/// | [#settle] | [#beside] | such a moment |
/// | [#alone] | nothing | every other change |
///
/// A thread that has the lock alone may use any of them. One that is in [#inData] uses none.
final class LayerLock {
  interface Step<T extends @Nullable Object> {
    T run() throws IOException;
  }

  interface Look<T extends @Nullable Object, E extends Exception> {
    T run() throws E;
  }

  interface Change {
    void run() throws IOException;
  }

  private static final int MOST_TURNS = 1000;

  private final ReentrantReadWriteLock index = new ReentrantReadWriteLock();

  /// Threads in [#inData] while none has the index alone.
  private final ReadCounters inData = new ReadCounters();

  /// Shared by writes that have room in the file and no reference to it yet. A thread that wants
  /// the layer for itself waits for them first, and keeps reads waiting no longer than its change.
  private final ReentrantReadWriteLock underWay = new ReentrantReadWriteLock();

  private final @Nullable BooleanSupplier standstill;
  private Change beforeUnlock = () -> {};
  private volatile boolean unchanged;
  private final AtomicLong indexChanges = new AtomicLong();
  private final AtomicLong exclusiveSteps = new AtomicLong();

  LayerLock() {
    this(null);
  }

  /// @param standstill true while a change has stopped in the middle and is let go on by a thread
  ///   that may want to read first; null where that does not happen
  LayerLock(@Nullable BooleanSupplier standstill) {
    this.standstill = standstill;
  }

  <T extends @Nullable Object, E extends Exception> T shared(Look<T, E> look) throws E {
    boolean locked = share();
    try {
      return look.run();
    } finally {
      if (locked) {
        index.readLock().unlock();
      }
    }
  }

  /// False if the lock is not needed, because the thread that has it stands still.
  private boolean share() {
    if (standstill == null) {
      index.readLock().lock();
      return true;
    }
    while (!index.readLock().tryLock()) {
      if (standstill.getAsBoolean()) {
        return false;
      }
      Thread.onSpinWait();
    }
    return true;
  }

  /// A step that has changed data says so: [#changed()].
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
    return PendingWrite.under(underWay, preparation, this::changed);
  }

  /// The number of [#alone] steps that have begun.
  long exclusiveSteps() {
    return exclusiveSteps.get();
  }

  /// True if [#beside] would wait.
  boolean isExclusiveWanted() {
    return underWay.isWriteLocked() || underWay.hasQueuedThreads();
  }

  <T extends @Nullable Object> T beside(Step<T> step) throws IOException {
    underWay.readLock().lock();
    try {
      return step.run();
    } finally {
      underWay.readLock().unlock();
    }
  }

  /// A step that changes something for the guest says so: [#changed()].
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

  /// Says that all changes that there are get sealed now. The caller has the index alone.
  void seal() {
    unchanged = true;
  }

  <T extends @Nullable Object> T alone(Step<T> step) throws IOException {
    underWay.writeLock().lock();
    try {
      return publish(() -> {
        exclusiveSteps.incrementAndGet();
        return step.run();
      });
    } finally {
      underWay.writeLock().unlock();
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

  /// Says that data was changed. The caller has the lock.
  void changed() {
    if (unchanged) {
      unchanged = false;
    }
    // Second, so that a flush that follows a look at the count finds the change.
    if (isMine()) {
      indexChanges.incrementAndGet();
    }
  }

  long indexChanges() {
    return indexChanges.get();
  }

  /// True if nothing has changed since the last call of [#seal].
  boolean isUnchanged() {
    return unchanged;
  }

  /// True if this thread has the layer for itself.
  boolean isMine() {
    return index.isWriteLockedByCurrentThread();
  }

  /// Lets waiting threads in, before a long change goes on with its next part: it would have the
  /// lock again before any of them is awake.
  @SuppressWarnings(
      "ThreadPriorityCheck") // A thread that is awake by then has its turn; no more is needed.
  void giveWay() {
    for (int i = 0; i < MOST_TURNS && othersWait(); i++) {
      Thread.yield();
    }
  }

  /// True if others wait, and not for this thread, which may have the lock for a longer step.
  boolean othersWait() {
    return !isMine() && isAwaited();
  }

  boolean isAwaited() {
    return index.hasQueuedThreads() || underWay.hasQueuedThreads();
  }
}
