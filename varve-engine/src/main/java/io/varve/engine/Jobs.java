// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.JobView;
import io.varve.engine.model.JobWindow;
import java.time.Duration;
import java.util.List;
import java.util.UUID;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/// Deferred work that operations have queued, such as merging the layers of deleted snapshots.
///
/// A job is stored in the pool's metadata and outlives the process that queued it. It runs only
/// when a caller runs it, and in that caller's process. Its steps are idempotent, so a job whose
/// process was killed is simply run again. Jobs never expire.
///
/// A job is identified by its ID, or by any unique prefix of at least four characters. Every method
/// may be called from any thread and any process, also while the job runs, and throws
/// [VarveException].
public interface Jobs {
  /// Lists jobs in order of creation.
  ///
  /// @param pool a pool's name, or null for all pools
  /// @param ended also those that are done, failed or cancelled
  List<JobView> list(@Nullable String pool, boolean ended);

  JobView show(String id);

  /// Runs a job in the calling thread until it ends, has to wait, or is paused. Ignores the job's
  /// time window. Returns immediately if another process is running the job.
  JobView run(String id);

  /// Runs all runnable jobs in sequence, and returns their resulting states. This includes jobs
  /// queued in the meantime, and those that a compaction policy calls for ([Pools#setCompaction]).
  /// Deleted snapshots whose undelete period has ended are collected first.
  ///
  /// @param pool a pool's name, or null for all pools
  List<JobView> runAll(@Nullable String pool);

  /// Like [#runAll(String)], and reports each failure to free deleted snapshots whose undelete
  /// period has ended. It is meant for timers, and so refreshes the chain of a running VM only once
  /// enough merged layers have accumulated. All other methods that run jobs refresh it at once.
  ///
  /// @param notFreed receives a message for each failure
  List<JobView> runAll(@Nullable String pool, BiConsumer<String, VarveException> notFreed);

  /// Runs these jobs and all others in the same disk families, including those queued in the
  /// meantime, and returns their resulting states. This lets a caller finish its own delete without
  /// running unrelated jobs, which may take hours.
  List<JobView> runWith(List<UUID> jobs);

  /// Waits until each of these jobs has ended, or is paused or blocked, and runs those that no
  /// other process is running. Also waits for time windows and for layers that are in use; a
  /// waiting job does not delay the others.
  List<JobView> await(List<String> ids);

  /// Like [#await(List)], with a timeout. When it expires, a job that this call is running stops at
  /// its next step, and resumes there on its next run.
  List<JobView> await(List<String> ids, Duration longest);

  /// Pauses the job at its next step. Has no effect on a job that has ended.
  JobView pause(String id);

  /// Makes a paused or failed job ready to be run again.
  JobView resume(String id);

  /// Cancels the job permanently. The data that it has copied is freed, unless a process has the
  /// file open. No disk or snapshot changes its content.
  JobView cancel(String id);

  /// Sets the job's rate limit. Also applies to a running job.
  ///
  /// @param bytesPerSecond 0 for no limit
  JobView limit(String id, long bytesPerSecond);

  /// Sets when the job may run.
  ///
  /// @param window null for always
  JobView setWindow(String id, @Nullable JobWindow window);
}
