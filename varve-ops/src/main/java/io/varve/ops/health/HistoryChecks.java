// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.copy.CopyOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.FindingCode;
import io.varve.engine.Copies;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.Count;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.recovery.Histories;
import io.varve.engine.replica.Replicas;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.ReplicaRetention;
import io.varve.ops.peer.Destination;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryTarget;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// The history that VMs keep at their destinations.
record HistoryChecks(OperationContext context, Inventory inventory, Findings found) {
  private static final int NAMED = 8;
  private static final Keep SUGGESTED = Keep.parse("30d,12m");

  private record Source(ScheduleSubject subject, String to) {}

  void thinned() {
    Map<Source, SortedSet<String>> lost = new LinkedHashMap<>();
    for (Histories.Thinned each : Histories.of(context.varve()).thinned()) {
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
                    "Repair its replication, or delete manual snapshots. Then list and acknowledge"
                        + " the losses")));
  }

  void retention() {
    List<Schedule> schedules =
        inventory.promises().schedules().stream().map(ScheduleView::schedule).toList();
    ReplicaRetention replicas = new ReplicaRetention(context.varve(), schedules);
    for (Schedule schedule : schedules) {
      if (schedule.subject().kind() == ScheduleSubject.Kind.VM && !schedule.keep().isNone()) {
        retention(schedule, replicas);
      }
    }
  }

  private void retention(Schedule schedule, ReplicaRetention replicas) {
    String vm = schedule.subject().name();
    HistoryPolicy history = schedule.history();
    Keep needed = Objects.requireNonNullElse(history.limit(), schedule.keep());
    SortedSet<String> unbounded = new TreeSet<>();
    SortedSet<String> tooShort = new TreeSet<>();
    for (CopyView copy :
        inventory.disksOf(vm).stream()
            .flatMap(disk -> inventory.replicasOf(disk).stream())
            .filter(this::isWorkingReplica)
            .toList()) {
      Destination to = Destination.parse(copy.to());
      boolean local = to.host() == null;
      Keep rule = local ? replicas.rule(replicas.address(copy.disk(), to)) : Keep.NONE;
      if (rule.isNone() && (history.destKeep() == null || (local && history.limit() != null))) {
        unbounded.add(copy.to());
      } else if (!rule.isNone() && history.offload() && !rule.covers(needed)) {
        tooShort.add(copy.to());
      }
    }

    // The replication of a pool or of a single disk is not part of the VM's protection.
    Predicate<String> foreign =
        to ->
            !Replicas.of(context.varve())
                .isFollowed(new Copies.Followed(schedule.subject().argument(), to, List.of()));
    unbounded.removeIf(foreign);
    tooShort.removeIf(foreign);
    if (!tooShort.isEmpty()) {
      found
          .add(
              FindingCode.REPLICA_RETENTION,
              schedule.subject(),
              "it relies on %s to keep %s, and a shorter retention applies there"
                  .formatted(Findings.some(tooShort), needed),
              protect(vm, Objects.toString(history.limit(), RepositoryTarget.KEEP_ALL))
                  .to("Set the retention there"))
          .asConsequence();
    } else if (!unbounded.isEmpty()) {
      Keep suggested = Objects.requireNonNullElse(history.limit(), needed.union(SUGGESTED));
      found
          .add(
              FindingCode.REPLICA_RETENTION,
              schedule.subject(),
              "no retention is set for its replica in %s, which may grow without limit"
                  .formatted(Findings.some(unbounded)),
              protect(vm, RepositoryTarget.KEEP_ALL).to("Keep everything at its destinations"))
          .or(
              protect(vm, suggested.toString())
                  .discarding(
                      "the other snapshots in " + destinations(vm),
                      "Replace the retention at its destinations"))
          .advice()
          .asConsequence();
    }
  }

  /// `--dest-keep` applies to all of these, including those that have a longer rule of their own.
  private String destinations(String vm) {
    return inventory.disksOf(vm).stream()
        .flatMap(disk -> inventory.replicasOf(disk).stream())
        .filter(CopyView::following)
        .map(CopyView::to)
        .distinct()
        .sorted()
        .collect(Collectors.joining(" and "));
  }

  private boolean isWorkingReplica(CopyView copy) {
    return copy.following()
        && copy.problem() == null
        && !copy.to().startsWith(RepositoryAccess.PREFIX)
        && !found.isUnreadable(Inventory.localReplica(copy));
  }

  private static FixCommand protect(String vm, String rule) {
    return FixCommand.of(ProtectionOperations.PROTECT, "vm protect")
        .operand("vm", vm)
        .option("destKeep", rule);
  }
}
