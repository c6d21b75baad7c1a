// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import java.io.IOException;
import java.util.Set;
import java.util.UUID;

/// The implementation of one kind of job. A job can be killed or paused at any point. It is then
/// called again from the start, and must determine from the files where to resume.
public interface JobKind {
  /// The name stored in the job's row.
  String name();

  /// Does all remaining work. It holds the family's lock only briefly, through [JobRun#alone], so
  /// that operations and sessions can run concurrently.
  ///
  /// @throws JobWaitException if the job should be retried later; an
  ///   [io.varve.image.ImageInUseException] has the same effect
  /// @throws IOException on other errors, which fail the job until upkeep or a user retries it
  void run(JobRun run) throws IOException;

  /// The disks of the job's family whose chains contain no layer that it changes. Their VMs are not
  /// contacted.
  default Set<UUID> unaffectedDisks(CatalogTx tx, JobRow job) {
    return Set.of();
  }

  /// Frees the data that a cancelled job has copied, and reports it through [JobRun#freed].
  default void cancelled(JobRun run) throws IOException {}
}
