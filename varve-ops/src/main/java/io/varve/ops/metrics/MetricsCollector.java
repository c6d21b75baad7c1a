// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.metrics;

import io.varve.api.ApiException;
import io.varve.api.backup.RepositoryLock;
import io.varve.api.metrics.Gauge;
import io.varve.api.metrics.MetricsOperations;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.api.run.Run;
import io.varve.api.run.RunVm;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.AttentionKind;
import io.varve.api.system.SubjectKind;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.HeldOpen;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Migration;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.Handlers;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.copy.Absences;
import io.varve.ops.failover.ClusterHealth;
import io.varve.ops.failover.ClusterVms;
import io.varve.ops.health.Checks;
import io.varve.ops.health.Findings;
import io.varve.ops.health.Inventory;
import io.varve.ops.health.LastScrape;
import io.varve.ops.health.Promises;
import io.varve.ops.recovery.VerificationHandlers;
import io.varve.ops.repository.RepositoryLocks;
import io.varve.ops.run.RunHistory;
import io.varve.ops.run.RunText;
import io.varve.ops.run.VmPeriod;
import io.varve.ops.sharing.OwnerHosts;
import java.io.File;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Measures the pools that a request sees. A part that fails does not hide the others.
public final class MetricsCollector {
  /// Several runs of the upkeep timer. A snapshot that fails stays due.
  private static final Duration SCHEDULE_DELAY = Duration.ofMinutes(30);

  /// A day, with some slack.
  private static final Duration LAST_NIGHT = Duration.ofHours(26);

  private final OperationContext context;
  private final Varve varve;
  private final Map<Metric, List<Gauge.Sample>> samples = new EnumMap<>(Metric.class);
  private final Map<String, Boolean> failed = new TreeMap<>();
  private final Inventory inventory;
  private final Promises promises;

  private MetricsCollector(OperationContext context) {
    this.context = context;
    this.varve = context.varve();
    this.inventory = Inventory.read(context, varve.pools().list());
    this.promises = inventory.promises();
  }

  public static void register(Handlers handlers) {
    handlers.add(MetricsOperations.READ, (_, context) -> new MetricsCollector(context).collect());
  }

  private List<Gauge> collect() {
    LastScrape.record(context);
    for (PoolView pool : inventory.pools()) {
      pool(pool);
      if (pool.problem() == null) {
        attempt(
            "disks",
            () ->
                inventory.disks().values().stream()
                    .filter(disk -> disk.pool().equals(pool.name()))
                    .forEach(this::disk));
        attempt("jobs", () -> jobs(pool.name()));
        if (pool.kind() == PoolKind.VIRTUAL) {
          attempt("disks", () -> held(pool.name()));
          attempt("checksums", () -> checksums(pool.name()));
        }
      }
    }
    context.cluster().ifPresent(cluster -> cluster(cluster.recentView()));
    attempt("disks", this::owners);
    attempt("disks", () -> Internals.of(varve).migrations().list().forEach(this::migration));
    attempt("schedules", this::schedules);
    attempt("replicas", this::replicas);
    attempt("recovery", this::recovery);
    attempt("runs", this::runs);
    for (RepositoryLock lock : RepositoryLocks.states(context)) {
      add(
          Metric.REPOSITORY_LOCKED_UNTIL_TIMESTAMP_SECONDS,
          Map.of("repository", lock.repository()),
          Objects.requireNonNullElse(lock.lockedUntil(), Instant.EPOCH));
    }
    inventory.gaps().all().stream()
        .filter(gap -> failed.containsKey(gap.part()))
        .forEach(gap -> fail(gap.part(), gap.reason()));
    findings(Checks.run(context, inventory, null));
    add(Metric.METRICS_TIMESTAMP_SECONDS, Map.of(), inventory.time());
    failed.forEach((name, yes) -> add(Metric.COLLECTOR_FAILED, Map.of("collector", name), yes));
    return samples.entrySet().stream().map(each -> each.getKey().with(each.getValue())).toList();
  }

  private void runs() {
    try {
      List<Run> ended =
          new RunHistory(context)
              .since(inventory.time().minus(LAST_NIGHT)).stream()
                  .filter(run -> !run.state().isActive())
                  .toList();
      for (VmPeriod period : VmPeriod.of(ended)) {
        RunVm vm = period.total();
        Map<String, String> labels = Map.of("vm", vm.name());
        add(Metric.VM_RUN_FAILED, labels, !vm.state().hasSucceeded());
        add(
            Metric.VM_RUN_DURATION_SECONDS,
            labels,
            RunText.duration(vm.started(), vm.ended()).toSeconds());
        add(Metric.VM_RUN_READ_BYTES, labels, vm.readBytes());
        add(Metric.VM_RUN_STORED_BYTES, labels, vm.storedBytes());
      }
    } catch (IOException e) {
      fail("runs", Problems.of(e).detail());
    }
  }

  private void findings(Findings found) {
    found.items().stream()
        .map(item ->
            Map.of(
                "code",
                Enums.word(item.code()),
                "kind",
                Enums.word(item.kind()),
                "name",
                item.subject(),
                "severity",
                item.urgent() ? "urgent" : "advice"))
        .distinct()
        .forEach(labels -> add(Metric.FINDING, labels, true));
    found.unfolded().stream()
        .filter(item -> item.urgent() && isLapse(item))
        .map(item -> Map.of("kind", Enums.word(item.kind()), "name", item.subject()))
        .distinct()
        .forEach(labels -> add(Metric.PROTECTION_LAPSED, labels, true));
  }

  /// Leaves out the items that only summarize others.
  private static boolean isLapse(AttentionItem item) {
    return switch (item.code()) {
      case UPKEEP_STOPPED -> item.affects().isEmpty();
      case REPLICATION_FAILED -> item.subjectKind() == SubjectKind.DISK;
      case BOOT_TEST_FAILED -> true;
      case RESTORE_INCOMPLETE -> item.subjectKind() == SubjectKind.VM;
      default ->
          item.kind() == AttentionKind.SCHEDULE_FAILED
              || item.kind() == AttentionKind.REPLICA_STALE;
    };
  }

  private void attempt(String collector, Runnable work) {
    failed.putIfAbsent(collector, false);
    try {
      work.run();
    } catch (VarveException e) {
      fail(collector, e.reason());
    }
  }

  private void migration(Migration migration) {
    for (Migration.Disk disk : migration.disks()) {
      Map<String, String> labels =
          Map.of(
              "pool", String.valueOf(disk.address().pool()),
              "disk", disk.id().toString(),
              "name", disk.address().toString(),
              "target", migration.target().name());
      add(Metric.DISK_MIGRATING, labels, true);
    }
  }

  private void fail(String collector, String reason) {
    failed.put(collector, true);
    context.warn("metrics of " + collector + " are incomplete: " + reason);
  }

  private void pool(PoolView pool) {
    Map<String, String> labels = Map.of("pool", pool.name());
    if (!inventory.absences().isAbsentPool(pool.name())) {
      add(Metric.POOL_UP, labels, pool.problem() == null);
    }
    if (pool.problem() == null) {
      File folder = pool.path().toFile();
      add(Metric.POOL_FREE_BYTES, labels, folder.getUsableSpace());
      add(Metric.POOL_CAPACITY_BYTES, labels, folder.getTotalSpace());
      add(Metric.POOL_ALLOCATED_BYTES, labels, pool.allocatedBytes());
    }
  }

  private void held(String pool) {
    HeldOpen held = varve.space().heldOpen(pool);
    add(Metric.POOL_HELD_BYTES, Map.of("pool", pool), held.bytes());
    add(Metric.POOL_HELD_COMPLETE, Map.of("pool", pool), held.complete());
  }

  /// `disk` and `name` mean the same as in the series of served disks.
  private void disk(DiskView disk) {
    Map<String, String> labels =
        Map.of("pool", disk.pool(), "disk", disk.id().toString(), "name", disk.address());
    List<SnapshotView> snapshots = new ArrayList<>();
    if (disk.snapshots() > 0) {
      DiskAddress address = DiskAddress.disk(disk.pool(), disk.name());
      attempt("disks", () -> snapshots.addAll(varve.snapshots().list(address)));
    }
    add(Metric.DISK_LAYERS, labels, disk.depth());
    add(Metric.DISK_SNAPSHOTS, labels, disk.snapshots());
    add(
        Metric.DISK_DAMAGED,
        labels,
        disk.problem() != null || snapshots.stream().anyMatch(each -> each.size() < 0));
    if (!snapshots.isEmpty()) {
      add(Metric.DISK_NEWEST_SNAPSHOT_TIMESTAMP_SECONDS, labels, snapshots.getLast().created());
    }
  }

  private void owners() {
    OwnerHosts owners = inventory.owners();
    for (DiskOwner owner : owners.inUse()) {
      String name = owner.address().toString();
      add(
          Metric.DISK_OWNER_UP,
          Map.of(
              "pool",
              Addresses.pool(name),
              "disk",
              owner.disk().toString(),
              "name",
              name,
              "host",
              owner.host().name()),
          owners.isAlive(owner));
    }
  }

  private void checksums(String pool) {
    IntegrityStatus status = promises.checksums().get(pool);
    if (status == null) {
      return;
    }
    Map<String, String> labels = Map.of("pool", pool);
    add(Metric.SCRUB_DAMAGED_FILES, labels, status.damage().size());
    add(Metric.SCRUB_PENDING_LAYERS, labels, status.pending());
    add(Metric.SCRUB_OLDEST_TIMESTAMP_SECONDS, labels, status.oldestVerified());
  }

  private void jobs(String pool) {
    List<JobView> jobs = varve.jobs().list(pool, true);
    for (JobState state : EnumSet.complementOf(EnumSet.of(JobState.DONE, JobState.CANCELLED))) {
      long count = jobs.stream().filter(job -> job.state() == state).count();
      add(Metric.JOBS, Map.of("pool", pool, "state", Enums.word(state)), count);
    }
  }

  private void cluster(ClusterView view) {
    add(Metric.CLUSTER_QUORUM, Map.of(), view.hasQuorum());
    for (Member member : view.members()) {
      Map<String, String> labels =
          Map.of("host", member.name(), "role", member.witness() ? "witness" : "host");
      if (view.hasQuorum()) {
        add(Metric.CLUSTER_MEMBER_UP, labels, member.alive());
      }
      add(Metric.CLUSTER_MEMBER_VOTER, labels, view.voters().contains(member.id()));
      add(Metric.CLUSTER_MEMBER_MAINTENANCE, labels, member.maintenance());
      if (view.voters().contains(member.id())) {
        add(Metric.CLUSTER_VOTER_HEALTHY, labels, !view.etcdProblems().containsKey(member.id()));
      }
    }
    failed.put("cluster", false);
    try {
      if (view.hasQuorum()) {
        clusterRecords(view);
      }
    } catch (ApiException e) {
      fail("cluster", e.problem().detail());
    }
  }

  private void clusterRecords(ClusterView view) {
    Map<UUID, String> problems = ClusterHealth.storageProblems(context, view);
    for (Member host : view.hosts()) {
      if (host.alive()) {
        Map<String, String> labels = Map.of("host", host.name(), "role", "host");
        add(Metric.CLUSTER_MEMBER_STORAGE_UP, labels, !problems.containsKey(host.id()));
      }
    }
    // Two hosts may have VMs of the same name.
    Map<String, Boolean> vms = new TreeMap<>();
    ClusterVms.list(context)
        .forEach(vm -> vms.merge(vm.name(), vm.problem() != null, Boolean::logicalOr));
    vms.forEach((name, down) -> add(Metric.CLUSTER_VM_FAILED, Map.of("vm", name), down));
  }

  private void schedules() {
    for (ScheduleView view : promises.schedules()) {
      ScheduleSubject subject = view.schedule().subject();
      Map<String, String> labels =
          Map.of("kind", Enums.word(subject.kind()), "name", subject.name());
      boolean overdue =
          view.next() != null
              && view.next().plus(SCHEDULE_DELAY).isBefore(context.clock().instant());
      add(Metric.SCHEDULE_FAILED, labels, view.problem() != null || overdue);
      add(Metric.SCHEDULE_LAST_RUN_TIMESTAMP_SECONDS, labels, view.last());
      add(Metric.SCHEDULE_NEXT_RUN_TIMESTAMP_SECONDS, labels, view.next());
    }
  }

  private void replicas() {
    for (Absences.Entry each : inventory.absences().all()) {
      Map<String, String> labels = Map.of("to", each.place().toString());
      add(Metric.DESTINATION_AWAY, labels, !each.isConnected());
      add(Metric.DESTINATION_DUE_TIMESTAMP_SECONDS, labels, each.due());
    }
    for (CopyView copy : promises.replicas()) {
      String pool = copy.disk().substring(0, Math.max(0, copy.disk().indexOf('/')));
      Map<String, String> labels = Map.of("pool", pool, "name", copy.disk(), "to", copy.to());
      add(
          Metric.REPLICA_FAILED,
          labels,
          copy.problem() != null && !inventory.absences().isExcused(copy));
      add(Metric.REPLICA_FOLLOWED, labels, copy.following());
      add(Metric.REPLICA_SNAPSHOTS_BEHIND, labels, copy.behind());
      add(
          Metric.REPLICA_UPDATED_TIMESTAMP_SECONDS,
          labels,
          Objects.requireNonNullElse(copy.last(), Instant.EPOCH));
    }
  }

  private void recovery() {
    Map<Map<String, String>, Boolean> failing = new LinkedHashMap<>();
    Map<Map<String, String>, Instant> passed = new LinkedHashMap<>();
    for (Verifications.Result result : Internals.of(varve).verifications().results()) {
      Map<String, String> labels = Map.of("pool", result.pool(), "vm", result.vm());
      failing.put(labels, !result.passed());
      if (result.passed()) {
        passed.put(labels, result.time());
      }
    }
    failing.forEach((labels, yes) -> add(Metric.VM_VERIFY_FAILED, labels, yes));
    passed.forEach((labels, time) -> add(Metric.VM_VERIFIED_TIMESTAMP_SECONDS, labels, time));
    for (Restores.Pending each : Internals.of(varve).restores().pending()) {
      add(
          Metric.VM_RESTORE_INTERRUPTED,
          Map.of("pool", each.pool(), "vm", each.name()),
          !each.active());
    }
    for (VerificationSchedule each : promises.bootSchedules()) {
      String name = VerificationHandlers.subject(each);
      add(Metric.SCHEDULE_FAILED, Map.of("kind", "verify", "name", name), each.problem() != null);
    }
  }

  private void add(Metric metric, Map<String, String> labels, boolean value) {
    add(metric, labels, value ? 1 : 0);
  }

  private void add(Metric metric, Map<String, String> labels, @Nullable Instant time) {
    if (time != null) {
      add(metric, labels, time.getEpochSecond());
    }
  }

  private void add(Metric metric, Map<String, String> labels, long value) {
    samples
        .computeIfAbsent(metric, _ -> new ArrayList<>())
        .add(new Gauge.Sample(new TreeMap<>(labels), (double) value));
  }
}
