// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;

@Doc("Why something needs attention, most urgent first.")
public enum AttentionKind {
  /// A pool or disk cannot be read, or does not match its checksums.
  DAMAGE,
  /// The cluster has no quorum, or a member is failing.
  CLUSTER_PROBLEM,
  /// A pool's file system is nearly full, or a repository should be pruned.
  LOW_SPACE,
  /// A scheduled snapshot or scrub fails or is overdue, or upkeep does not run.
  SCHEDULE_FAILED,
  /// Replication failed, or a replica is behind and has not been updated for more than a day.
  REPLICA_STALE,
  /// A job has failed or is blocked.
  JOB_FAILED,
  /// A VM is unreachable, has lost a disk, has an unfinished operation, or failed a boot test.
  VM_PROBLEM,
  /// A check could not run, or nobody would be notified of a problem.
  MONITORING,
  /// A disk's backing chain is close to a limit of libvirt or QEMU, or above the pool's.
  CHAIN_NEAR_LIMIT,
  /// A pool has jobs that have been unfinished for more than an hour.
  MERGE_BACKLOG,
  FORGOTTEN_SNAPSHOTS
}
