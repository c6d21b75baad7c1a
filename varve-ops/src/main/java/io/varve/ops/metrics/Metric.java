// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.metrics;

import io.varve.api.metrics.Gauge;
import java.util.List;
import java.util.Locale;
import java.util.Set;

/// The gauges. `docs/metrics.md` is generated from them, and the alert rules use them.
enum Metric {
  POOL_UP("1 if the pool can be used. Absent while it is a destination that is away.", "pool"),
  POOL_FREE_BYTES("Free space in the pool's file system.", "pool"),
  POOL_CAPACITY_BYTES("Size of the pool's file system.", "pool"),
  POOL_ALLOCATED_BYTES("Space that the pool's layers take.", "pool"),
  POOL_HELD_BYTES("Space of deleted layers that processes of this host still have open.", "pool"),
  POOL_HELD_COMPLETE("0 if a VM or server that cannot be inspected may hold more.", "pool"),
  DISK_LAYERS("Depth of the disk's backing chain.", "pool", "disk", "name"),
  DISK_OWNER_UP(
      "1 if the host that has this disk of a shared pool in use is alive.",
      "pool",
      "disk",
      "name",
      "host"),
  DISK_DAMAGED("1 if the disk or one of its snapshots cannot be read.", "pool", "disk", "name"),
  DISK_SNAPSHOTS("Snapshots of the disk.", "pool", "disk", "name"),
  DISK_NEWEST_SNAPSHOT_TIMESTAMP_SECONDS(
      "When the disk's newest snapshot was taken.", "pool", "disk", "name"),
  DISK_MIGRATING(
      "1 while the disk is migrating; absent otherwise.", "pool", "disk", "name", "target"),
  FINDING("1 for each finding of varve status.", "code", "kind", "name", "severity"),
  METRICS_TIMESTAMP_SECONDS("When these metrics were collected."),
  PROTECTION_LAPSED(
      "1 for each schedule, timer, replica, scrub or boot test that is not working.",
      "kind",
      "name"),
  SCHEDULE_FAILED(
      "1 if the schedule cannot take snapshots, or is more than 30 minutes overdue.",
      "kind",
      "name"),
  SCHEDULE_LAST_RUN_TIMESTAMP_SECONDS("When the schedule last succeeded.", "kind", "name"),
  SCHEDULE_NEXT_RUN_TIMESTAMP_SECONDS(
      "When the schedule is due; in the past if it is overdue.", "kind", "name"),
  REPLICA_FAILED(
      "1 if the last replication failed, unless its destination is away within its time.",
      "pool",
      "name",
      "to"),
  REPLICA_FOLLOWED("1 if upkeep updates the replica.", "pool", "name", "to"),
  REPLICA_SNAPSHOTS_BEHIND("Snapshots that the replica lacks.", "pool", "name", "to"),
  REPLICA_UPDATED_TIMESTAMP_SECONDS(
      "When the replica was last updated; 0 if never.", "pool", "name", "to"),
  DESTINATION_AWAY("For each destination that may be away: 1 if it is.", "to"),
  DESTINATION_DUE_TIMESTAMP_SECONDS(
      "When a destination that may be away must have been updated again.", "to"),
  REPOSITORY_LOCKED_UNTIL_TIMESTAMP_SECONDS(
      "When the first Object Lock in a repository ends; 0 if unknown.", "repository"),
  SCRUB_DAMAGED_FILES("Layers and VM state files that do not match their checksums.", "pool"),
  SCRUB_PENDING_LAYERS("Frozen layers that have no checksums yet.", "pool"),
  SCRUB_OLDEST_TIMESTAMP_SECONDS(
      "Every layer with checksums has been read since this time.", "pool"),
  VM_VERIFY_FAILED("1 if the VM's latest boot test failed.", "pool", "vm"),
  VM_VERIFIED_TIMESTAMP_SECONDS("When a snapshot of the VM last passed a boot test.", "pool", "vm"),
  VM_RESTORE_INTERRUPTED(
      "For each unfinished restore: 1 if no process is working on it.", "pool", "vm"),
  VM_RUN_FAILED(
      "1 if the runs of the last 26 hours have left the VM without its snapshot or backup.", "vm"),
  VM_RUN_DURATION_SECONDS("The time that those runs have spent on the VM.", "vm"),
  VM_RUN_READ_BYTES("What those runs have read from the VM.", "vm"),
  VM_RUN_STORED_BYTES("What those runs have stored for the VM.", "vm"),
  JOBS("Jobs in each state, other than done and cancelled.", "pool", "state"),
  CLUSTER_QUORUM("1 if this host is part of a live majority of its cluster."),
  CLUSTER_MEMBER_UP("1 if the member's server is alive. Absent without a quorum.", "host", "role"),
  CLUSTER_MEMBER_VOTER("1 if the member votes in the etcd that Varve runs.", "host", "role"),
  CLUSTER_MEMBER_MAINTENANCE("1 if the member is in maintenance.", "host", "role"),
  CLUSTER_VOTER_HEALTHY("1 if the voter's etcd serves reads and has no alarm.", "host", "role"),
  CLUSTER_MEMBER_STORAGE_UP(
      "1 if the host can use all its shared pools. Absent while it is down.", "host", "role"),
  CLUSTER_VM_FAILED("1 if the VM is not running although it should, or could not be moved.", "vm"),
  COLLECTOR_FAILED(
      "1 if some of this collector's series are missing because of an error.", "collector");

  private final String help;

  @SuppressWarnings("ImmutableEnumChecker") // List.of is immutable.
  private final List<String> labels;

  Metric(String help, String... labels) {
    this.help = help;
    this.labels = List.of(labels);
  }

  List<String> labels() {
    return labels;
  }

  Gauge with(List<Gauge.Sample> samples) {
    assert samples.stream().allMatch(each -> each.labels().keySet().equals(Set.copyOf(labels)))
        : this;
    return new Gauge("varve_" + name().toLowerCase(Locale.ROOT), help, samples);
  }
}
