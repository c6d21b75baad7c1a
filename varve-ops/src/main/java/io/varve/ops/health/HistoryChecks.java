// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.copy.CopyOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.system.FindingCode;
import io.varve.engine.Copies;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.recovery.Histories;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Count;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.LongerRetention;
import io.varve.ops.copy.ReplicaRetention;
import io.varve.ops.peer.Destinations;
import io.varve.ops.pool.SpaceHistory;
import io.varve.ops.repository.RepositoryTarget;
import io.varve.ops.retention.RetentionGate;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/// The history that VMs keep at their destinations.
record HistoryChecks(OperationContext context, Inventory inventory, Findings found) {
  private static final int NAMED = 8;
  private static final int HORIZON_DAYS = 90;
  private static final Keep SUGGESTED = Keep.parse("30d,12mo");

  private record Source(ScheduleSubject subject, String to) {}

  void thinned() {
    Map<Source, SortedSet<String>> lost = new LinkedHashMap<>();
    for (Histories.Thinned each : context.internals().restores().histories().thinned()) {
      String vm = inventory.vmsByDisk().get(each.disk());
      ScheduleSubject subject =
          vm == null ? ScheduleSubject.disk(each.disk()) : ScheduleSubject.vm(vm);
      lost.computeIfAbsent(new Source(subject, each.to()), _ -> new TreeSet<>())
          .add("@" + each.name());
    }
    lost.forEach((source, names) ->
        found.add(
            FindingCode.HISTORY_THINNED,
            source.subject,
            "it reached its snapshot limit, so it lost %s that no destination keeps: %s%s"
                .formatted(
                    Count.of(names.size(), "state"),
                    names.stream().limit(NAMED).collect(Collectors.joining(", ")),
                    names.size() > NAMED ? " and more, up to " + names.getLast() : ""),
            FixCommand.of(CopyOperations.ACCEPT_LOSS, "replica accept-loss")
                .operand("to", source.to)
                .to(
                    "Repair its destinations, or delete manual snapshots. Then list and acknowledge"
                        + " the losses")));
  }

  /// The replicas on this host. The sender cannot read the retention or the space of another.
  void retention() throws IOException {
    List<Schedule> schedules =
        inventory.promises().schedules().stream().map(ScheduleView::schedule).toList();
    ReplicaRetention replicas = new ReplicaRetention(context.varve(), schedules);
    Map<String, Set<Schedule>> unbounded = new TreeMap<>();
    for (Schedule schedule : schedules) {
      if (schedule.subject().kind() != ScheduleSubject.Kind.VM || schedule.keep().isNone()) {
        continue;
      }
      Set<Schedule> tooShort = new LinkedHashSet<>();
      for (CopyView copy : localReplicas(schedule.subject())) {
        Destination to = Destinations.parse(copy.to());
        Schedule there = replicas.schedule(replicas.address(copy.disk(), to)).orElse(null);
        if (there == null) {
          // With `--dest-keep all`, the user has accepted it.
          if (!Keep.NONE.equals(schedule.history().destKeep())) {
            unbounded.computeIfAbsent(to.name(), _ -> new LinkedHashSet<>()).add(schedule);
          }
        } else if (!there.keep().isNone()
            && schedule.history().offload()
            && !there.keep().covers(needed(schedule))) {
          tooShort.add(there);
        }
      }
      tooShort.stream().findFirst().ifPresent(there -> tooShort(schedule, there));
      if (tooShort.isEmpty() && schedule.history().limit() != null) {
        longer(schedule, replicas);
      }
    }
    Map<String, Double> days = unbounded.isEmpty() ? Map.of() : SpaceHistory.daysLeft(context);
    unbounded.forEach((pool, vms) -> {
      double left = days.getOrDefault(pool, Double.POSITIVE_INFINITY);
      if (left <= HORIZON_DAYS) {
        filling(pool, vms, Math.round(left));
      }
    });
  }

  private static Keep needed(Schedule ofVm) {
    return Objects.requireNonNullElse(ofVm.history().limit(), ofVm.keep());
  }

  /// The replication of a pool or of a single disk is not part of the VM's protection.
  private List<CopyView> localReplicas(ScheduleSubject vm) {
    return inventory.disksOf(vm.name()).stream()
        .flatMap(disk -> inventory.replicasOf(disk).stream())
        .filter(copy -> isLocalReplica(vm, copy))
        .toList();
  }

  private boolean isLocalReplica(ScheduleSubject vm, CopyView copy) {
    return copy.problem() == null
        && Destinations.parse(copy.to()).isLocalPool()
        && !found.isUnreadable(Inventory.localReplica(copy))
        && isFollowed(vm, copy);
  }

  private boolean isFollowed(ScheduleSubject vm, CopyView copy) {
    return copy.following()
        && context
            .internals()
            .replicas()
            .isFollowed(new Copies.Followed(vm.argument(), copy.to(), List.of()));
  }

  private void longer(Schedule ofVm, ReplicaRetention replicas) throws IOException {
    ScheduleSubject vm = ofVm.subject();
    List<String> destinations =
        inventory.disksOf(vm.name()).stream()
            .flatMap(disk -> inventory.replicasOf(disk).stream())
            .filter(copy ->
                Destinations.parse(copy.to()).isRepository()
                    ? isFollowed(vm, copy)
                    : isLocalReplica(vm, copy))
            .map(CopyView::to)
            .distinct()
            .toList();
    List<LongerRetention> all = LongerRetention.of(context, ofVm, destinations, replicas);
    if (all.isEmpty()) {
      return;
    }
    Keep longest =
        all.stream().map(LongerRetention::retention).reduce(RetentionGate::either).orElseThrow();
    found
        .add(
            FindingCode.REPLICA_RETENTION,
            vm,
            all.stream().map(LongerRetention::describe).collect(Collectors.joining("; ")),
            protect(vm, longest.isNone() ? RepositoryTarget.KEEP_ALL : longest.toString())
                .to("Keep that much at all its destinations"))
        .or(
            protect(vm, needed(ofVm).toString())
                .discarding("the other states there", "Apply the shorter retention"))
        .at(all.getFirst().to().toString())
        .advice()
        .asConsequence();
  }

  /// The fix changes that one schedule, because `--dest-keep` would change every destination.
  private void tooShort(Schedule ofVm, Schedule there) {
    Keep needed = needed(ofVm);
    found
        .add(
            FindingCode.REPLICA_RETENTION,
            ofVm.subject(),
            "it relies on its replica to keep %s, and the schedule of %s keeps only %s"
                .formatted(needed, there.subject(), there.keep()),
            set(there.subject(), there.keep().union(needed)).to("Extend that retention"))
        .asConsequence();
  }

  private void filling(String pool, Set<Schedule> vms, long days) {
    Keep suggested = vms.stream().map(HistoryChecks::needed).reduce(SUGGESTED, Keep::union);
    ScheduleSubject first = vms.iterator().next().subject();
    if (vms.size() == 1 && hasOneDestination(first.name())) {
      filling(pool, first, suggested, days);
      return;
    }
    found
        .add(
            FindingCode.REPLICA_RETENTION,
            ScheduleSubject.pool(pool),
            "it will be full in about %s, and keeps every snapshot of %s"
                .formatted(
                    Count.of(days, "day"),
                    Findings.some(vms.stream().map(each -> each.subject().name()).toList())),
            CapacityChecks.freeSpace())
        .or(
            set(ScheduleSubject.pool(pool), suggested)
                .option("stopAt", "100%")
                .discarding(
                    "the other scheduled snapshots there", "Give all disks of the pool a schedule"))
        .advice()
        .asConsequence();
  }

  /// `--dest-keep` changes nothing but this replica.
  private void filling(String pool, ScheduleSubject vm, Keep suggested, long days) {
    found
        .add(
            FindingCode.REPLICA_RETENTION,
            vm,
            "pool %s keeps every snapshot of it, and will be full in about %s"
                .formatted(pool, Count.of(days, "day")),
            protect(vm, RepositoryTarget.KEEP_ALL).to("Keep everything there"))
        .or(
            protect(vm, suggested.toString())
                .discarding("its other snapshots in " + pool, "Set a retention there"))
        .advice()
        .asConsequence();
  }

  private boolean hasOneDestination(String vm) {
    return inventory.disksOf(vm).stream()
            .flatMap(disk -> inventory.replicasOf(disk).stream())
            .filter(CopyView::following)
            .map(CopyView::to)
            .distinct()
            .count()
        == 1;
  }

  private static FixCommand protect(ScheduleSubject vm, String rule) {
    return FixCommand.of(ProtectionOperations.PROTECT, "vm protect")
        .operand("vm", vm.name())
        .option("destKeep", rule);
  }

  private static FixCommand set(ScheduleSubject subject, Keep rule) {
    return FixCommand.of(ScheduleOperations.SET, "schedule set")
        .operand("what", subject.argument())
        .option("keep", rule.toString());
  }
}
