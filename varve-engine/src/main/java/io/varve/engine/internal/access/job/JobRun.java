// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobWindow;
import java.io.IOException;
import java.time.InstantSource;
import java.time.LocalTime;
import java.util.UUID;

/// One execution of a job. Provides its arguments, records its progress, and throttles or stops it.
/// Not thread-safe.
public final class JobRun {
  private static final long CHECK_BYTES = 16 << 20;
  private static final long CHECK_MILLIS = 500;

  private final Context context;
  private final Journal journal;
  private final PoolDirectory poolDir;
  private final boolean atAnyTime;
  private final JobRate rate;
  private final GuestYield guests;
  private JobRow row;
  private long total;
  private long done;
  private long freed;
  private long checkedAt;
  private long uncheckedBytes;

  JobRun(
      Context context,
      Journal journal,
      DiskWriters writers,
      PoolDirectory poolDir,
      JobRow row,
      boolean atAnyTime) {
    this.guests = new GuestYield(context, writers, poolDir);
    this.context = context;
    this.journal = journal;
    this.poolDir = poolDir;
    this.row = row;
    this.atAnyTime = atAnyTime;
    this.total = row.totalBytes();
    this.done = row.doneBytes();
    this.freed = row.freedBytes();
    this.rate = new JobRate(context.config().clock(), context.config().pause());
    this.checkedAt = context.now();
    rate.set(row.bytesPerSecond());
  }

  public JobRow row() {
    return row;
  }

  public Args args() {
    return Args.decode(row.args());
  }

  public PoolDirectory poolDir() {
    return poolDir;
  }

  /// Marks a step at which tests can interrupt the job.
  public void step(String name) {
    context.step(row.kind(), name);
  }

  /// Runs a short step under the family's exclusive lock, after journal recovery.
  public <T> T alone(OperationRunner.InFamily<T> step) throws IOException {
    return alone(row.family(), step);
  }

  /// The same for another family, such as one that the job has split off.
  public <T> T alone(UUID family, OperationRunner.InFamily<T> step) throws IOException {
    try (PoolLocks.Held _ = context.locks().exclusive(poolDir, family)) {
      journal.recover(poolDir, family);
      return step.run();
    }
  }

  /// Sets the total bytes to copy, and the bytes that earlier runs have copied.
  public void plan(long totalBytes, long doneBytes) {
    total = totalBytes;
    done = doneBytes;
    check();
  }

  /// Reports progress, and pauses to respect the rate limit.
  ///
  /// @throws JobStoppedException if the job has been paused or cancelled
  public void moved(long bytes) {
    done += bytes;
    context.config().progress().progress(row.kind(), done, total);
    read(bytes);
  }

  /// Like [#moved], for bytes that do not count as progress.
  public void read(long bytes) {
    uncheckedBytes += bytes;
    rate.add(bytes);
    guests.pauseIfDue();
    if (uncheckedBytes >= CHECK_BYTES || context.now() - checkedAt >= CHECK_MILLIS) {
      check();
    }
    while (rate.pauseIfEarly()) {
      check();
    }
  }

  /// Bytes moved so far, by this run and those before.
  public long done() {
    return done;
  }

  /// Saves the arguments and progress for the next run.
  public void save(Args args) {
    String text = args.encode();
    row =
        context.read(tx -> {
          JobRow now =
              tx.job(row.id())
                  .orElseThrow(() -> new JobStoppedException("the job no longer exists"));
          tx.update(now.withArgs(text).withProgress(total, done));
          return tx.job(row.id()).orElseThrow();
        });
  }

  /// Adds to the count of freed bytes.
  public void freed(long bytes) {
    freed += bytes;
  }

  /// Saves the progress, and applies any stop request, rate limit or time window in the job's row.
  public void check() {
    Waits.requireWanted();
    row =
        context.read(tx -> {
          JobRow now = tx.job(row.id()).orElse(null);
          if (now == null || now.state() != JobState.RUNNING) {
            throw new JobStoppedException("the job was stopped");
          }
          tx.update(now.withProgress(total, done).withFreed(freed));
          return tx.job(row.id()).orElseThrow();
        });
    checkedAt = context.now();
    uncheckedBytes = 0;
    rate.set(row.bytesPerSecond());
    requireInWindow(row);
  }

  private void requireInWindow(JobRow now) {
    if (!atAnyTime && !inWindow(context, now)) {
      throw new JobWaitException("it runs only from " + now.window());
    }
  }

  public static boolean inWindow(Context context, JobRow row) {
    String window = row.window();
    InstantSource clock = context.config().clock();
    return window == null
        || JobWindow.parse(window)
            .contains(LocalTime.ofInstant(clock.instant(), context.config().zone()));
  }

  /// Returns the row with this run's counters.
  JobRow with(JobRow now) {
    return now.withProgress(total, done).withFreed(freed);
  }
}
