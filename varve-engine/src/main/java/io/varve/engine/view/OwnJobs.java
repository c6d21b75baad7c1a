// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.DiskAddress;
import io.varve.engine.model.JobView;
import java.util.List;
import java.util.UUID;
import java.util.function.Supplier;

/// Distinguishes the jobs of one operation from those of other callers. Thread-safe.
public interface OwnJobs {
  /// @param jobs that the operation queued and that have not ended
  record Queued<T>(T result, List<UUID> jobs) {}

  /// Runs an operation whose result does not list its merges. A server in another process runs the
  /// merges that it queues for the operation itself, so those are not included.
  <T> Queued<T> collect(Supplier<T> operation);

  /// Runs these jobs and the merges that they queue, and returns their states. Other jobs of their
  /// families are completed only if they have no data left to move. Waits for those that a server
  /// or a timer has started first.
  List<JobView> runOnly(List<UUID> jobs);

  /// Like [#runOnly], for the merges of snapshots that Varve took for itself. It pauses a guest to
  /// free their space only if upkeep would.
  List<JobView> runIncidental(List<UUID> jobs);

  /// Runs one job, regardless of its time window. Waits for it if it is running elsewhere.
  JobView runNow(UUID job);

  /// Work that waits for upkeep.
  ///
  /// @param id of the job, of the layer, or of the snapshot
  /// @param startable a job that has not been tried, and has no time window
  /// @param due a job, or a time that has passed. A postponed merge is never due
  /// @param whole the id of the VM's snapshot that a disk's is part of; otherwise `id`
  record Deferred(Kind kind, UUID id, String pool, boolean startable, boolean due, UUID whole) {
    public Deferred(Kind kind, UUID id, String pool, boolean startable, boolean due) {
      this(kind, id, pool, startable, due, id);
    }

    public Deferred partOf(UUID snapshot) {
      return new Deferred(kind, id, pool, startable, due, snapshot);
    }

    public enum Kind {
      JOB,
      POSTPONED_MERGE,
      EXPIRY,
      /// A deleted snapshot whose space is freed after its undelete period.
      UNDELETE_PERIOD,
      /// A clone that upkeep deletes. The id is that of its VM.
      CLONE_EXPIRY
    }
  }

  /// What waits for upkeep in the pools that can be read. Omits the jobs that are running, need the
  /// user, or belong to a served disk, whose server runs them.
  List<Deferred> deferred();

  /// The layers of a disk's chain that are merged as soon as it nears libvirt's limit.
  int postponedLayers(DiskAddress disk);
}
