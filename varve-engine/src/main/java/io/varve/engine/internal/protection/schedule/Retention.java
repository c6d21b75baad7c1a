// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.history.RetentionDecision;
import io.varve.engine.internal.store.lifecycle.ClockJumps;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject.Kind;
import io.varve.engine.replica.ManualBackups;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Decides which scheduled snapshots of a disk no rule keeps. It deletes nothing.
///
/// A snapshot that a VM's schedule has managed records the VM's name. The schedule of a pool never
/// deletes it, even if the disk leaves the VM or the VM's record is lost.
final class Retention {
  /// A gap of more periods than this is a jump of the clock.
  private static final int PERIODS = 3;

  private final Context context;
  private final EngineServices services;

  private final ScheduleAssignments units;
  private final ZoneId zone;

  Retention(Context context, EngineServices services, ScheduleAssignments units) {
    this.context = context;
    this.services = services;

    this.units = units;
    this.zone = context.config().zone();
  }

  /// The snapshots of a disk that the unit's schedule may delete.
  List<RetentionCandidate> managed(ScheduleTarget unit, ResolvedDisk disk) {
    return RetentionCandidate.scheduled(context, services, disk).stream()
        .filter(each -> manages(unit, disk, each.remark().mark().vm()))
        .toList();
  }

  /// @param owner the VM that the snapshot records; empty for none
  private boolean manages(ScheduleTarget unit, ResolvedDisk disk, String owner) {
    return switch (unit.schedule().subject().kind()) {
      case DISK -> true;
      case VM ->
          owner.isEmpty()
              || owner.equals(unit.schedule().subject().name())
              || !units.mayHaveSchedule(owner);
      case POOL ->
          owner.isEmpty()
              && (unit.vm() == null || !units.mayHaveSchedule(unit.vm().name(), disk.address()));
    };
  }

  /// Records the VM in the snapshots that its schedule manages.
  void claim(ScheduleTarget unit) {
    if (!unit.is(Kind.VM)) {
      return;
    }
    String vm = unit.schedule().subject().name();
    for (ResolvedDisk disk : unit.disks()) {
      List<RetentionCandidate> unclaimed =
          managed(unit, disk).stream()
              .filter(each -> !each.remark().mark().vm().equals(vm))
              .toList();
      if (!unclaimed.isEmpty()) {
        context.write(tx -> {
          RowTable<RemarkRow> remarks = RemarkRow.ROWS.in(tx, disk.disk().pool());
          for (RetentionCandidate each : unclaimed) {
            remarks
                .get(each.id())
                .ifPresent(row -> remarks.put(row.withMark(row.mark().withVm(vm))));
          }
        });
      }
    }
  }

  /// The rules that apply to a unit. If the disks of a VM are not known and no snapshot records the
  /// VM, any disk without a nearer schedule may be one of them, so its rule applies too.
  List<Keep> rules(ScheduleTarget unit) {
    List<Keep> rules = new ArrayList<>(List.of(unit.schedule().keep()));
    for (Map.Entry<String, Keep> vm : units.withoutDisks().entrySet()) {
      if (unit.is(Kind.POOL) && !hasClaims(vm.getKey())) {
        rules.add(vm.getValue());
      }
    }
    return rules;
  }

  boolean hasClaims(String vm) {
    for (PoolDirectory poolDir : units.poolDirs()) {
      if (context.read(tx -> RemarkRow.ROWS.in(tx, poolDir.row().id()).list()).stream()
          .anyMatch(row -> row.mark().vm().equals(vm))) {
        return true;
      }
    }
    return false;
  }

  /// The jumps of the clock that are long enough to matter for a schedule.
  static List<ClockJumps.Jump> jumps(ClockJumps clock, Cadence every) {
    Duration periods = period(every).multipliedBy(PERIODS);
    Duration limit = periods.compareTo(ClockJumps.DAILY) < 0 ? periods : ClockJumps.DAILY;
    return clock.jumps().stream().filter(jump -> jump.length().compareTo(limit) > 0).toList();
  }

  /// The ids of the snapshots that none of the rules keeps.
  ///
  /// @param all in the order in which they were taken
  Set<UUID> expendable(List<RetentionCandidate> all, List<Keep> rules, Instant now) {
    return expendable(all, rules, now, zone);
  }

  static Set<UUID> expendable(
      List<RetentionCandidate> all, List<Keep> rules, Instant now, ZoneId zone) {
    List<RetentionDecision.State> states = all.stream().map(Retention::state).toList();
    Set<UUID> expendable =
        all.stream().map(RetentionCandidate::id).collect(Collectors.toCollection(HashSet::new));
    for (Keep rule : rules) {
      expendable.removeIf(new RetentionDecision(rule, zone, now, false).kept(states)::containsKey);
    }
    return expendable;
  }

  /// On a replica, transfers have taken some of the snapshots.
  private static RetentionDecision.State state(RetentionCandidate snapshot) {
    RetentionDecision.Origin origin =
        Schedule.isSnapshotName(snapshot.name())
            ? RetentionDecision.Origin.SCHEDULE
            : ManualBackups.isFromUpkeep(snapshot.name())
                ? RetentionDecision.Origin.UPKEEP
                : RetentionDecision.Origin.MANUAL;
    return RetentionDecision.State.ofSnapshot(snapshot.id(), origin, snapshot.taken());
  }

  static Duration period(Cadence every) {
    return every.unit().getDuration().multipliedBy(every.count());
  }
}
