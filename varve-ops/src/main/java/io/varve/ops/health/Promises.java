// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.recovery.Verification;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.engine.Varve;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.Internals;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.Addresses;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.Absences;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.peer.Destinations;
import io.varve.ops.recovery.VerificationHandlers;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/// What upkeep has been told to do, and its results.
///
/// @param checksums by the name of each usable pool on virtual storage
/// @param bootTests the latest of each VM in each pool
/// @param suspended the removed VMs, whose schedules and boot tests are not in the other lists
public record Promises(
    List<ScheduleView> schedules,
    List<CopyView> replicas,
    Map<String, IntegrityStatus> checksums,
    List<VerificationSchedule> bootSchedules,
    List<Verification> bootTests,
    List<VmDirectory.Suspended> suspended) {

  static Promises read(
      OperationContext context, List<PoolView> pools, List<VmView> vms, Gaps gaps) {
    Varve varve = context.varve();
    Map<String, IntegrityStatus> checksums = new TreeMap<>();
    for (PoolView pool : pools) {
      if (pool.kind() == PoolKind.VIRTUAL && pool.problem() == null) {
        String name = pool.name();
        checksums.putAll(
            gaps.attempt(
                "checksums",
                name,
                () -> Map.of(name, Internals.of(varve).integrity().status(name)),
                Map.of()));
      }
    }
    VmSchedules.Survey survey =
        gaps.attempt(
            "schedules",
            null,
            () -> Internals.of(varve).vmSchedules().survey(vms),
            VmSchedules.Survey.NONE);
    List<Gaps.Gap> unlisted = new ArrayList<>();
    List<CopyView> replicas =
        gaps.list(
            "replicas",
            () ->
                varve
                    .copies()
                    .list((pool, why) ->
                        unlisted.add(
                            new Gaps.Gap(
                                "replicas",
                                pool,
                                Enums.word(why.code()),
                                why.reason(),
                                why.cure()))));
    Set<String> absent =
        Set.copyOf(gaps.list("pools", () -> absentDestinations(context, pools, replicas)));
    unlisted.stream().filter(gap -> !absent.contains(gap.pool())).forEach(gaps::add);
    survey.unreadable().stream()
        .filter(why -> !absent.contains(why.subject()))
        .forEach(why -> gaps.add("schedules", null, why.code(), why.text(), ""));
    List<VmDirectory.Suspended> suspended =
        gaps.list("schedules", Internals.of(varve).vmDirectory()::suspended);
    return new Promises(
        activeSchedules(survey.schedules(), suspended),
        replicas,
        checksums,
        activeBootTests(
            gaps.list("recovery", () -> VerificationHandlers.schedules(context)), suspended),
        gaps.list("recovery", () -> VerificationHandlers.latest(context)),
        suspended);
  }

  /// The pools whose only finding is that their drive is not there. They hide nothing else.
  private static List<String> absentDestinations(
      OperationContext context, List<PoolView> pools, List<CopyView> replicas) {
    return pools.stream()
        .filter(pool -> pool.problem() != null)
        .map(pool -> Destinations.parse(pool.name()))
        .filter(pool ->
            replicas.stream()
                    .anyMatch(copy -> Inventory.localReplica(copy).startsWith(pool.name() + "/"))
                && LocalDrive.absent(context, pool).isPresent()
                && !Absences.hasVmDisks(context, pool))
        .map(Destination::name)
        .toList();
  }

  private static List<ScheduleView> activeSchedules(
      List<ScheduleView> all, List<VmDirectory.Suspended> suspended) {
    return all.stream()
        .filter(each -> {
          ScheduleSubject subject = each.schedule().subject();
          return subject.kind() != ScheduleSubject.Kind.VM
              || suspended.stream().noneMatch(vm -> vm.name().equals(subject.name()));
        })
        .toList();
  }

  /// The test of a replica in another pool continues.
  private static List<VerificationSchedule> activeBootTests(
      List<VerificationSchedule> all, List<VmDirectory.Suspended> suspended) {
    return all.stream()
        .filter(each ->
            suspended.stream()
                .noneMatch(vm -> vm.name().equals(each.vm()) && testsVmItself(each, vm)))
        .toList();
  }

  private static boolean testsVmItself(VerificationSchedule test, VmDirectory.Suspended vm) {
    return test.pool() == null
        || test.repository() != null
        || vm.disks().stream().map(Addresses::pool).anyMatch(test.pool()::equals);
  }

  /// True if there is any work for upkeep.
  boolean any() {
    return schedules.stream().anyMatch(each -> !each.schedule().keep().isNone())
        || replicas.stream().anyMatch(CopyView::following)
        || !bootSchedules.isEmpty()
        || checksums.values().stream().anyMatch(each -> each.schedule() != null);
  }
}
