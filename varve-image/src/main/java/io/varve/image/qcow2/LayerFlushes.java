// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import io.varve.image.qcow2.io.ImageParts;
import io.varve.image.qcow2.metadata.Epoch;
import io.varve.image.qcow2.metadata.FlushOrder;
import java.io.IOException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/// The flushes of a layer that is written to. They hold up nobody but their callers: the layer's
/// lock is needed to see what is to be written, and again to say that it was.
///
/// **Threads.** Any. A thread that has the layer's exclusive lock flushes under it.
final class LayerFlushes {
  private final LayerLock lock;
  private final ImageParts parts;
  private final FlushOrder order;
  private final FlushRounds rounds;
  private final AtomicBoolean inBackground = new AtomicBoolean();

  /// Guarded by the layer's lock.
  private boolean stopped;

  /// The last epoch is. Guarded by the layer's lock.
  private boolean durable;

  /// No epoch was sealed since the layer was opened.
  private volatile boolean first = true;

  LayerFlushes(LayerLock lock, ImageParts parts) {
    this.lock = lock;
    this.parts = parts;
    this.order = parts.flushOrder();
    this.rounds = new FlushRounds(lock::isUnchanged, this::flushBeside);
    lock.seal();
  }

  /// True if nothing was changed since the layer was opened.
  boolean isUntouched() {
    return first && lock.isUnchanged() && !order.hasChanges();
  }

  /// Makes everything durable that was changed before the call.
  void flush() throws IOException {
    if (order.needsLock() || lock.isMine()) {
      lock.change(order::flush);
    } else {
      rounds.flush();
    }
  }

  /// Before a change that flushes under the lock: makes most of it durable while others go on. In
  /// QEMU's layout it matters which changes an epoch has.
  void ahead() throws IOException {
    if (parts.takesEpochsBeside() && !lock.isMine()) {
      flush();
    }
  }

  /// After a change: flushes where so much waits that the guest should not be waited for.
  void bound() throws IOException {
    if (parts.full()) {
      flush();
    }
  }

  /// After a change of the index. A half-full redo log starts a flush in the background. The caller
  /// waits only if it fills the log faster than the storage flushes.
  void boundLog() throws IOException {
    if (order.redo().isNearlyFull()) {
      flush();
    } else if (order.redo().isHalfFull() && inBackground.compareAndSet(false, true)) {
      Thread.ofPlatform().daemon().name("redo-flush").start(this::flushInBackground);
    }
    bound();
  }

  private void flushInBackground() {
    try {
      flush();
    } catch (IOException _) {
      // The changes stay pending, so the next flush repeats the attempt and reports the error.
    } finally {
      inBackground.set(false);
    }
  }

  /// Before a change: retries the commit of an earlier one that is not in the redo log.
  void retryGap() throws IOException {
    if (!order.redo().isRecoverable()) {
      flush();
    }
  }

  private void flushBeside() throws IOException {
    Epoch epoch = lock.settle(this::seal);
    if (epoch == null) {
      return;
    }
    boolean written = false;
    try {
      epoch.write();
      written = true;
    } finally {
      boolean whole = written;
      lock.settle(() -> {
        order.end(epoch);
        durable = whole;
        return epoch;
      });
    }
  }

  /// Null where there is nothing that the flush before has not made durable.
  private @Nullable Epoch seal() throws IOException {
    if (stopped || (durable && lock.isUnchanged() && !order.hasChanges())) {
      return null;
    }
    durable = false;
    first = false;
    lock.seal();
    return order.seal();
  }

  /// Flushes what is left of a layer that nobody changes any more. It takes no change after.
  ///
  /// @param last runs under the layer's exclusive lock when all is durable
  void stop(LayerLock.Change last) throws IOException {
    if (lock.settle(order::hasChanges)) {
      // Counts that fell with the flush before.
      flush();
    }
    // Waits for the copies of a merge that are under way.
    lock.alone(() -> {
      if (order.hasChanges()) {
        // Counts that may lag behind.
        parts.finish();
      } else {
        parts.header().markClean();
        order.stop();
      }
      stopped = true;
      last.run();
      return stopped;
    });
  }
}
