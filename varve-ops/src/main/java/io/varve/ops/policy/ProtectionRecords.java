// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.protection.SettingOrigin;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.UncoveredDisks;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The records from which upkeep protects one VM. Reading them asks no VM.
///
/// @param schedule the VM's own
/// @param schedules see [Policy#schedules]
/// @param to the destinations that upkeep replicates it to by its own name
/// @param mirrors null unless its disks stay in place
public record ProtectionRecords(
    List<String> disks,
    @Nullable Schedule schedule,
    Map<String, Schedule> schedules,
    List<String> to,
    Verifications.@Nullable Schedule bootTest,
    Mirrors.@Nullable Settings mirrors,
    List<Mirrors.Exclusion> exclusions,
    boolean takesIn) {
  public static final ProtectionRecords NONE = of(null, List.of(), Map.of(), null);

  public static ProtectionRecords of(OperationContext context, String vm) {
    Internals engine = context.internals();
    List<String> disks =
        engine.vmDirectory().find(vm).map(VmDirectory.Listing::disks).orElse(List.of());
    ProtectionRecords scheduled = of(vm, disks, bySubject(engine.vmSchedules().stored(vm)), null);
    return new ProtectionRecords(
        disks,
        scheduled.schedule,
        scheduled.schedules,
        engine.vmDirectory().destinations(vm),
        engine.verifications().schedules().stream()
            .filter(each -> each.spec().subject().equals(vm))
            .findFirst()
            .orElse(null),
        engine.mirrors().settings(vm).orElse(null),
        UncoveredDisks.exclusions(context, vm),
        engine.intakes().isAutomatic(vm));
  }

  /// Only the schedules. A disk follows its own, else its VM's, else its pool's.
  ///
  /// @param vm null for disks without one
  static ProtectionRecords of(
      @Nullable String vm,
      List<String> disks,
      Map<ScheduleSubject, Schedule> all,
      Verifications.@Nullable Schedule bootTest) {
    Schedule own = vm == null ? null : all.get(ScheduleSubject.vm(vm));
    Map<String, Schedule> nearest = new LinkedHashMap<>();
    for (String disk : disks) {
      Stream.of(
              all.get(ScheduleSubject.disk(disk)),
              own,
              all.get(ScheduleSubject.pool(Addresses.pool(disk))))
          .filter(Objects::nonNull)
          .findFirst()
          .ifPresent(schedule -> nearest.put(disk, schedule));
    }
    return new ProtectionRecords(disks, own, nearest, List.of(), bootTest, null, List.of(), false);
  }

  static Map<ScheduleSubject, Schedule> bySubject(List<Schedule> schedules) {
    Map<ScheduleSubject, Schedule> all = new HashMap<>();
    schedules.forEach(each -> all.put(each.subject(), each));
    return all;
  }

  /// The settings of a schedule, whatever its subject.
  static Policy policyOf(Schedule schedule, SettingOrigin origin) {
    return new ProtectionRecords(
            List.of(), schedule, Map.of(), List.of(), null, null, List.of(), false)
        .policy(origin);
  }

  /// The settings that are stored under the VM's name. Those that have a value get this origin.
  public Policy policy(SettingOrigin origin) {
    Policy policy = Policy.DEFAULT.withSchedules(schedules);
    for (Setting<?> setting : Setting.all()) {
      policy = read(policy, setting, origin);
    }
    return policy.withoutDefaults();
  }

  private <T> Policy read(Policy policy, Setting<T> setting, SettingOrigin origin) {
    return policy.with(setting, setting.read(this), origin);
  }

  Setting.Disks placement() {
    return mirrors != null
        ? Setting.Disks.IN_PLACE
        : disks.isEmpty() ? Setting.Disks.NONE : Setting.Disks.IN_POOL;
  }

  public HistoryPolicy history() {
    return schedule == null ? HistoryPolicy.NONE : schedule.history();
  }

  /// How schedules and replication name a VM.
  public static String subject(String vm) {
    return ScheduleSubject.vm(vm).argument();
  }

  /// The schedules of this kind that apply to one of its disks.
  public List<Schedule> schedulesOf(ScheduleSubject.Kind kind) {
    return schedules.values().stream()
        .filter(each -> each.subject().kind() == kind)
        .distinct()
        .toList();
  }

  public boolean isUnprotected() {
    return schedule == null
        && to.isEmpty()
        && bootTest == null
        && schedulesOf(ScheduleSubject.Kind.DISK).isEmpty();
  }
}
