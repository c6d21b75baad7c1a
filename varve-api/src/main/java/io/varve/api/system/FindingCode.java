// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;

@Doc("The condition that a check has found.")
public enum FindingCode {
  /// A pool cannot be read.
  POOL_UNAVAILABLE(AttentionKind.DAMAGE),
  /// A layer that a disk reads is missing, replaced or unreadable.
  DISK_DAMAGED(AttentionKind.DAMAGE),
  /// A snapshot has lost a file that its disk does not read.
  SNAPSHOT_LOST(AttentionKind.DAMAGE),
  /// A disk's files do not match the pool's metadata.
  METADATA_OUTDATED(AttentionKind.DAMAGE),
  /// An interrupted operation has not been recovered.
  OPERATION_INTERRUPTED(AttentionKind.DAMAGE),
  /// A restore was interrupted. Advice while it is running.
  RESTORE_UNFINISHED(AttentionKind.DAMAGE),
  /// A file does not match its checksums.
  CHECKSUM_MISMATCH(AttentionKind.DAMAGE),

  /// The file of a snapshot was written before it had checksums.
  SNAPSHOT_WRITTEN(AttentionKind.DAMAGE),
  /// This host is not part of a live majority.
  NO_QUORUM(AttentionKind.CLUSTER_PROBLEM),
  /// A member of the cluster is down, and not in maintenance.
  MEMBER_DOWN(AttentionKind.CLUSTER_PROBLEM),
  /// A member's etcd is failing, its Varve is too old, or it cannot use a shared pool.
  MEMBER_DEGRADED(AttentionKind.CLUSTER_PROBLEM),

  /// If a host failed now, it could not be fenced, a VM could not restart, or another host could
  /// not run a hook or reach a destination. Advice for a replication that only one host has.
  TAKEOVER_AT_RISK(AttentionKind.CLUSTER_PROBLEM),
  /// Advice: a file system has less than 10 % and less than 50 GiB free, or that of a repository is
  /// forecast to fill within 30 days.
  LOW_SPACE(AttentionKind.LOW_SPACE),
  /// Advice: no backup needs 40 % or more of a repository, and at least 64 MiB.
  PRUNE_ADVISED(AttentionKind.LOW_SPACE),
  /// Upkeep should prune a repository, and restic is not installed; or a bucket keeps what a prune
  /// has deleted, because it lacks a lifecycle rule. Advice before that prune, or if something else
  /// delays it, such as a lock or the snapshots of another program.
  PRUNE_BLOCKED(AttentionKind.LOW_SPACE),
  /// The timer is not running, or upkeep has not run for two hours. Without the timer, advice until
  /// work is overdue, or a job has nothing to run it.
  UPKEEP_STOPPED(AttentionKind.SCHEDULE_FAILED),
  /// A step of the last upkeep, `vm protect` or `backup now` failed for a reason that no other
  /// finding gives.
  UPKEEP_FAILED(AttentionKind.SCHEDULE_FAILED),
  /// A schedule cannot take snapshots.
  SCHEDULE_BLOCKED(AttentionKind.SCHEDULE_FAILED),
  /// A snapshot is more than 30 minutes overdue.
  SNAPSHOT_OVERDUE(AttentionKind.SCHEDULE_FAILED),
  /// Advice: a snapshot is dated in the future.
  FUTURE_DATE(AttentionKind.SCHEDULE_FAILED),
  /// A layer has not been read for two scrub intervals and a day. Advice if a repository's
  /// verification is a week behind.
  SCRUB_OVERDUE(AttentionKind.SCHEDULE_FAILED),
  /// A boot test is more than a day overdue.
  BOOT_TEST_OVERDUE(AttentionKind.SCHEDULE_FAILED),
  /// A required hook matches nothing, or a required or notifying hook lacks its program.
  HOOK_UNUSABLE(AttentionKind.SCHEDULE_FAILED),
  /// The last replication or backup failed.
  REPLICATION_FAILED(AttentionKind.REPLICA_STALE),
  /// A replica is incomplete, has lacked changes for 26 hours, or is of a VM that now has direct
  /// backups. Advice if upkeep does not update it.
  REPLICA_BEHIND(AttentionKind.REPLICA_STALE),
  /// A destination is not connected, hangs, or was not updated since it returned. Advice while
  /// `--away` permits that.
  DESTINATION_AWAY(AttentionKind.REPLICA_STALE),
  /// A destination has lost something that was sent there, or has direct backups that may lack a
  /// write which the change tracking missed.
  DESTINATION_LOSS(AttentionKind.REPLICA_STALE),
  /// Retained snapshots were deleted from a full chain although no destination keeps them.
  HISTORY_THINNED(AttentionKind.REPLICA_STALE),
  /// Advice: replicas without a retention are in a pool that is forecast to fill within 90 days. A
  /// failure if a replica on this host keeps less than its VM relies on.
  REPLICA_RETENTION(AttentionKind.REPLICA_STALE),
  /// The last check of a repository failed. It names the backups that cannot be restored.
  BACKUP_DAMAGED(AttentionKind.REPLICA_STALE),
  /// The Object Lock of a repository was not extended.
  LOCK_NOT_EXTENDED(AttentionKind.REPLICA_STALE),
  /// A job has failed or is blocked.
  JOB_FAILED(AttentionKind.JOB_FAILED),
  /// libvirt does not answer.
  HYPERVISOR_UNREACHABLE(AttentionKind.VM_PROBLEM),
  /// The server of a running or protected VM does not answer.
  SERVER_DOWN(AttentionKind.VM_PROBLEM),
  /// A VM is unreachable, or has an unfinished operation.
  VM_UNAVAILABLE(AttentionKind.VM_PROBLEM),
  /// A VM of the cluster does not run as it should.
  VM_NOT_RUNNING(AttentionKind.VM_PROBLEM),
  /// libvirt has no domain for a protected VM.
  DOMAIN_MISSING(AttentionKind.VM_PROBLEM),
  /// A definition names a frozen or merged layer, which `doctor` can repair.
  DEFINITION_OUTDATED(AttentionKind.VM_PROBLEM),
  /// A live or stored definition does not name the VM's disks, or has a wrong format or a missing
  /// medium. A disk that has left the VM is reported until it returns or you accept that.
  DEFINITION_WRONG(AttentionKind.VM_PROBLEM),
  /// A restore has withheld a device, a setting or a protection, and the user has not decided on
  /// it. Advice for a serial port's log file, metadata, and a file that the host lacks.
  DEFINITION_WITHHELD(AttentionKind.VM_PROBLEM),
  /// The UEFI variables or the TPM state of a protected VM are gone.
  FIRMWARE_LOST(AttentionKind.VM_PROBLEM),
  /// The host lacks a network or a bridge that a VM needs to start. Advice if the network is only
  /// inactive.
  NETWORK_MISSING(AttentionKind.VM_PROBLEM),
  /// libvirt has a snapshot of a VM's disks that has not been taken in.
  FOREIGN_SNAPSHOT(AttentionKind.VM_PROBLEM),
  /// A disk has an overlay that libvirt has no record of, or that is in use. Advice until work is
  /// overdue.
  FOREIGN_OVERLAY(AttentionKind.VM_PROBLEM),
  /// A device has another image in place of its disk.
  DISK_DISPLACED(AttentionKind.VM_PROBLEM),
  /// Another program has pulled, committed, rebased or replaced a layer of a VM, or its definition
  /// has dropped a file with newer data.
  CHAIN_CHANGED(AttentionKind.VM_PROBLEM),
  /// Advice: a libvirt storage pool is in a pool's directory.
  LIBVIRT_STORAGE_POOL(AttentionKind.VM_PROBLEM),
  /// A VM's disk was deleted, or lost its header.
  DISK_DELETED(AttentionKind.VM_PROBLEM),
  /// A protected VM has a disk in no pool that was not excluded.
  DISK_UNCOVERED(AttentionKind.VM_PROBLEM),
  /// The latest boot test failed.
  BOOT_TEST_FAILED(AttentionKind.VM_PROBLEM),
  /// The last drill from a source failed. Advice if its only VMs that did not pass have no way to
  /// signal a boot.
  DRILL_FAILED(AttentionKind.VM_PROBLEM),
  /// This host differs from what a restore was asked for: a VM, its protection, a network, a
  /// storage pool or the rule. Advice while the restore is running.
  RESTORE_INCOMPLETE(AttentionKind.VM_PROBLEM),
  /// The rule for all domains covers a domain that lacks its schedule, its retention or one of its
  /// destinations.
  RULE_NOT_MET(AttentionKind.VM_PROBLEM),

  /// Advice: a protected VM was removed.
  PROTECTION_SUSPENDED(AttentionKind.VM_PROBLEM),
  /// Advice: the libvirt hook is missing, or a VM with a shared disk has autostart.
  START_UNGUARDED(AttentionKind.VM_PROBLEM),
  /// Something could not be read, so its state is unknown.
  NOT_CHECKED(AttentionKind.MONITORING),
  /// A failure hook has yet to get an alert. Each upkeep tries again.
  ALERT_UNDELIVERED(AttentionKind.MONITORING),
  /// Advice: no hook or scrape would report a problem. A hook whose last call has failed does not
  /// count.
  NOBODY_NOTIFIED(AttentionKind.MONITORING),
  /// Advice: a chain is deeper than the pool allows, or has reached half of the limit of libvirt or
  /// QEMU.
  CHAIN_NEAR_LIMIT(AttentionKind.CHAIN_NEAR_LIMIT),
  /// Advice: a job was queued more than an hour ago.
  MERGE_BACKLOG(AttentionKind.MERGE_BACKLOG),
  /// Advice, in the overview only: snapshots are older than 30 days, and have no schedule, expiry,
  /// hold or clone.
  FORGOTTEN_SNAPSHOTS(AttentionKind.FORGOTTEN_SNAPSHOTS);

  private final AttentionKind kind;

  FindingCode(AttentionKind kind) {
    this.kind = kind;
  }

  public AttentionKind kind() {
    return kind;
  }
}
