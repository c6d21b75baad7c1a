// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.recovery.Verification;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.api.system.Protection;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.recovery.VerificationHandlers;
import io.varve.ops.repository.RepositoryTarget;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Looks up the protection of a VM or disk, in a time that does not depend on the others.
public final class ProtectionIndex {
  private final Map<ScheduleSubject, Keep> rules = new HashMap<>();
  private final Map<String, String> destRules = new HashMap<>();
  private final Map<String, List<String>> away = new HashMap<>();
  private final Map<String, String> bootIntervals = new HashMap<>();
  private final Map<String, List<Verification>> bootTests;
  private final Map<String, List<CopyView>> replicas;

  public ProtectionIndex(Inventory inventory) {
    this(
        inventory.promises().schedules().stream().map(ScheduleView::schedule).toList(),
        inventory.replicas(),
        inventory.promises().bootSchedules(),
        inventory.promises().bootTests());
  }

  private ProtectionIndex(
      List<Schedule> schedules,
      Map<String, List<CopyView>> replicas,
      List<VerificationSchedule> bootSchedules,
      List<Verification> bootTests) {
    for (Schedule schedule : schedules) {
      rules.put(schedule.subject(), schedule.keep());
      HistoryPolicy history = schedule.history();
      if (schedule.subject().kind() == ScheduleSubject.Kind.VM) {
        away.put(schedule.subject().name(), history.away().values());
      }
      if (history.destKeep() != null) {
        destRules.put(
            schedule.subject().name(),
            Objects.toString(history.limit(), RepositoryTarget.KEEP_ALL));
      }
    }
    for (VerificationSchedule test : bootSchedules) {
      bootIntervals.putIfAbsent(test.vm(), test.every());
    }
    this.bootTests = bootTests.stream().collect(Collectors.groupingBy(Verification::vm));
    this.replicas = replicas;
  }

  /// Reads only the settings, and asks no VM.
  public static ProtectionIndex ofSettings(OperationContext context) {
    return new ProtectionIndex(
        context.internals().vmSchedules().stored(),
        context.varve().copies().list((_, _) -> {}).stream()
            .collect(Collectors.groupingBy(CopyView::disk)),
        VerificationHandlers.schedules(context),
        List.of());
  }

  /// @param vm null for a disk without a VM
  public Protection of(@Nullable String vm, List<String> disks) {
    List<Keep> kept = disks.stream().map(disk -> keep(vm, disk)).toList();
    Map<String, Long> followed =
        disks.stream()
            .flatMap(disk -> replicas.getOrDefault(disk, List.of()).stream())
            .filter(each -> each.following() || each.followedElsewhere())
            .collect(Collectors.groupingBy(CopyView::to, TreeMap::new, Collectors.counting()));
    followed.values().removeIf(count -> count < disks.size());
    return new Protection(
        kept.isEmpty() || kept.contains(Keep.NONE) ? null : kept.getFirst().toString(),
        List.copyOf(followed.keySet()),
        vm == null ? null : bootIntervals.get(vm),
        vm == null ? null : destRules.get(vm),
        vm == null ? List.of() : away.getOrDefault(vm, List.of()));
  }

  /// The most specific schedule applies.
  private Keep keep(@Nullable String vm, String disk) {
    Keep ofPool = rules.getOrDefault(ScheduleSubject.pool(Addresses.pool(disk)), Keep.NONE);
    Keep ofVm = vm == null ? ofPool : rules.getOrDefault(ScheduleSubject.vm(vm), ofPool);
    return rules.getOrDefault(ScheduleSubject.disk(disk), ofVm);
  }

  /// Tests of a replica in another pool do not count: it may be that of another host's VM.
  public @Nullable Verification bootTest(String vm, List<String> disks) {
    return bootTests.getOrDefault(vm, List.of()).stream()
        .filter(each -> disks.stream().map(Addresses::pool).anyMatch(each.pool()::equals))
        .max(Comparator.comparing(Verification::time))
        .orElse(null);
  }

  /// True if any of these disks of a VM is scheduled or followed.
  boolean coversAny(String vm, List<String> disks) {
    return !rules.getOrDefault(ScheduleSubject.vm(vm), Keep.NONE).isNone()
        || disks.stream()
            .map(disk -> of(vm, List.of(disk)))
            .anyMatch(each -> each.keep() != null || !each.to().isEmpty());
  }
}
