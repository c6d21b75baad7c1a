// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import io.varve.image.qcow2.redo.RedoLog;
import io.varve.image.qcow2.redo.RedoRecord;
import java.io.IOException;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// Keeps every visible index change recoverable after the process is killed. Before the layer's
/// exclusive lock is released, a change is either in the redo log or committed.
///
/// A change that cannot be logged is a *gap*. Nothing is logged after a gap until an epoch has
/// covered it, so the log never skips a change. [FlushOrder#closeGap()] commits that epoch. Without
/// a log every change is a gap, which makes the index write-through.
///
/// **Threads.** Under the layer's exclusive lock, except for the queries and the outcome of
/// [#seal].
public final class RedoWriter {
  private boolean enabled;
  private @Nullable RedoLog log;
  private volatile long gaps;
  private volatile long covered;

  private volatile @Nullable Uncommitted uncommitted;

  private volatile boolean flushFailed;

  /// The last gap that could not be committed before the lock was released, and why.
  private record Uncommitted(long gap, IOException cause) {}

  /// Called before the first change.
  ///
  /// @param target null to commit each change instead
  public void enable(@Nullable RedoLog target) {
    enabled = true;
    log = target;
  }

  /// Called right after the change was made in memory.
  public void append(RedoRecord record) throws IOException {
    boolean logged = false;
    try {
      logged = log != null && !hasGap() && log.append(record);
    } finally {
      if (!logged) {
        skip();
      }
    }
  }

  /// Records a change that no record describes.
  @SuppressWarnings("NonAtomicVolatileUpdate") // Only the holder of the exclusive lock writes it.
  public void skip() {
    if (enabled) {
      gaps++;
    }
  }

  boolean hasGap() {
    return gaps != covered;
  }

  void gapNotCommitted(IOException cause) {
    uncommitted = new Uncommitted(gaps, cause);
  }

  /// False while the index has a change that a kill would lose. A successful flush ends that.
  public boolean isRecoverable() {
    Uncommitted last = uncommitted;
    return last == null || last.gap <= covered;
  }

  /// Refuses requests that could depend on such a change.
  public void requireRecoverable() throws IOException {
    if (!isRecoverable()) {
      IOException cause = Objects.requireNonNull(uncommitted).cause;
      throw new IOException(
          "an earlier write could not be committed: " + cause.getMessage(), cause);
    }
  }

  /// Adds to the outcome of an epoch that is being sealed. Its records are dropped when it is
  /// durable, and before the clusters that they may refer to are released.
  FlushOrder.Outcome seal(FlushOrder.Outcome release) {
    if (!enabled) {
      return release;
    }
    RedoLog target = log;
    long mark = target == null ? 0 : target.appended();
    long sealedGaps = gaps;
    return new FlushOrder.Outcome() {
      @Override
      public void durable() {
        if (target != null) {
          target.dropUpTo(mark);
        }
        covered = sealedGaps;
        release.durable();
      }

      @Override
      public void ended(boolean durable) {
        release.ended(durable);
      }
    };
  }

  /// The kernel may have dropped data that the records lead to.
  void flushFailed() {
    flushFailed = true;
    if (log != null) {
      log.markFailed();
    }
  }

  public boolean hasFlushFailed() {
    return flushFailed;
  }

  /// True if a flush should start now, so that it ends before the log is full.
  public boolean isHalfFull() {
    return log != null && log.isFilledTo(4);
  }

  /// True if an index change can be made without a flush.
  public boolean hasRoom() {
    return !enabled || (log != null && !isNearlyFull());
  }

  /// True if writers that change the index should wait for a flush.
  public boolean isNearlyFull() {
    return log != null && log.isFilledTo(7);
  }
}
