// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.access.job.JobRate;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.disk.merge.FlattenJob;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.model.JobState;
import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainExtent;
import java.io.IOException;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/// Copy-on-read for a clone with a pending flatten job, which cannot run while the disk is open for
/// writing. Data that the session reads from backing layers is copied into the clone, so the
/// working set becomes local first and the job can skip it.
///
/// Reads only add a range to a bounded queue, which a background thread drains. If the queue is
/// full, the range is left to the job. Copies obey the job's rate limit, window and pause, and
/// count as its progress.
///
/// Any thread may call [#read].
final class KeptReads implements AutoCloseable {
  private static final int QUEUE_CAPACITY = 64;
  private static final long REPORT_BYTES = 16 << 20;
  private static final Duration SHORT = Duration.ofMillis(100);
  private static final Range LAST = new Range(0, 0);

  private final Context context;
  private final UUID job;
  private final Chain chain;
  private final JobRate rate;
  private final BlockingQueue<Range> queue = new ArrayBlockingQueue<>(QUEUE_CAPACITY);
  private final Thread copier =
      Thread.ofPlatform().daemon().name("kept-reads").unstarted(this::run);
  private final AtomicBoolean begun = new AtomicBoolean();
  private volatile boolean ended;

  /// Copied bytes not yet recorded in the job's row. Confined to the copier while it runs.
  private long unreported;

  private record Range(long offset, long length) {}

  private KeptReads(Context context, UUID job, Chain chain) {
    this.context = context;
    this.job = job;
    this.chain = chain;
    this.rate = new JobRate(context.config().clock(), context.config().pause());
  }

  /// Returns null unless the chain is writable and a flatten job targets its active layer.
  static @Nullable KeptReads of(Context context, DiskRow disk, Chain chain) {
    if (!chain.writable() || chain.depth() == 1) {
      return null;
    }
    JobRow job = context.read(tx -> FlattenJob.filling(tx, disk)).orElse(null);
    if (job == null) {
      return null;
    }
    return new KeptReads(context, job.id(), chain);
  }

  /// The guest has read this range.
  void read(long offset, long length) throws IOException {
    long end = offset + length;
    for (long at = offset; at < end && !ended; ) {
      ChainExtent extent = chain.where(GuestOffset.of(at), end - at);
      if (extent.depth() > 0 && !extent.readsAsZero()) {
        if (queue.offer(new Range(at, end - at)) && begun.compareAndSet(false, true)) {
          copier.start();
        }
        return;
      }
      at += extent.length();
    }
  }

  private void run() {
    try {
      boolean wanted = true;
      long sinceReport = REPORT_BYTES;
      for (Range range = queue.take(); range != LAST; range = queue.take()) {
        if (sinceReport >= REPORT_BYTES) {
          sinceReport = 0;
          wanted = reportProgress();
        }
        sinceReport += range.length;
        if (wanted) {
          copy(range);
        }
      }
    } catch (IOException | VarveException e) {
      // The file system is full or the base is unreadable. The session's own I/O reports that.
      queue.clear();
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    } finally {
      ended = true;
    }
  }

  private void copy(Range range) throws IOException {
    long copied = chain.keep(GuestOffset.of(range.offset), range.length);
    unreported += copied;
    rate.add(copied);
    while (!ended && rate.pauseIfEarly()) {
      // Ranges that overflow the queue meanwhile are left to the job.
    }
  }

  /// Records the progress in the job. Returns false if copying should be suspended.
  private boolean reportProgress() {
    long copied = unreported;
    unreported = 0;
    return context.read(tx -> {
      JobRow row = tx.job(job).orElse(null);
      if (row == null) {
        return false;
      }
      long done = row.doneBytes() + copied;
      if (copied > 0) {
        tx.update(row.withProgress(Math.max(row.totalBytes(), done), done));
      }
      rate.set(row.bytesPerSecond());
      return isWanted(row);
    });
  }

  private boolean isWanted(JobRow row) {
    return !row.state().ended() && row.state() != JobState.PAUSED && JobRun.inWindow(context, row);
  }

  /// Stops copying. Queued ranges are left to the job.
  @Override
  public void close() {
    ended = true;
    boolean interrupted = false;
    while (copier.isAlive()) {
      queue.clear();
      queue.offer(LAST);
      try {
        copier.join(SHORT);
      } catch (InterruptedException _) {
        interrupted = true;
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
    if (unreported > 0) {
      reportProgress();
    }
  }
}
