// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.protection.ProtectionSetting;
import io.varve.engine.Varve;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// What is stored for one VM by its own name. Reading it asks no VM.
///
/// @param to the destinations that upkeep replicates it to
/// @param others the schedules of its disks and of their pools
/// @param mirrors null unless its disks stay in place
record ProtectionRecords(
    @Nullable Schedule schedule,
    List<String> to,
    Verifications.@Nullable Schedule bootTest,
    List<String> disks,
    List<Schedule> others,
    Mirrors.@Nullable Settings mirrors) {
  static final ProtectionRecords NONE =
      new ProtectionRecords(null, List.of(), null, List.of(), List.of(), null);

  static final String EVERY = "every ";

  static ProtectionRecords of(Varve varve, String vm) {
    List<Schedule> schedules = Internals.of(varve).vmSchedules().stored(vm);
    List<String> disks =
        Internals.of(varve)
            .vmDirectory()
            .find(vm)
            .map(VmDirectory.Listing::disks)
            .orElse(List.of());
    return new ProtectionRecords(
        schedules.stream()
            .filter(each -> each.subject().equals(ScheduleSubject.vm(vm)))
            .findFirst()
            .orElse(null),
        Internals.of(varve).vmDirectory().destinations(vm),
        Internals.of(varve).verifications().schedules().stream()
            .filter(each -> each.spec().subject().equals(vm))
            .findFirst()
            .orElse(null),
        disks,
        schedules.stream().filter(each -> concerns(each.subject(), disks)).toList(),
        Internals.of(varve).mirrors().settings(vm).orElse(null));
  }

  private static boolean concerns(ScheduleSubject subject, List<String> disks) {
    return switch (subject.kind()) {
      case VM -> false;
      case DISK -> disks.contains(subject.name());
      case POOL -> disks.stream().anyMatch(disk -> disk.startsWith(subject.name() + "/"));
    };
  }

  HistoryPolicy history() {
    return schedule == null ? HistoryPolicy.NONE : schedule.history();
  }

  /// How schedules and replication name a VM.
  static String subject(String vm) {
    return ScheduleSubject.vm(vm).argument();
  }

  /// The schedules of single disks, which take precedence over that of their VM.
  static List<Schedule> ofDisks(Varve varve, List<String> disks) {
    return ofDisks(
        Internals.of(varve).vmSchedules().stored().stream()
            .filter(each -> concerns(each.subject(), disks))
            .toList());
  }

  List<Schedule> ofDisks() {
    return ofDisks(others);
  }

  private static List<Schedule> ofDisks(List<Schedule> all) {
    return all.stream().filter(each -> each.subject().kind() == ScheduleSubject.Kind.DISK).toList();
  }

  boolean isUnprotected() {
    return schedule == null && to.isEmpty() && bootTest == null && ofDisks().isEmpty();
  }

  /// The settings that these records have. A retention has a second value if `schedule set` has
  /// given it another interval.
  Map<ProtectionSetting, List<String>> values() {
    Map<ProtectionSetting, List<String>> values = new EnumMap<>(ProtectionSetting.class);
    if (mirrors != null || !disks.isEmpty()) {
      values.put(ProtectionSetting.DISKS, mirrors == null ? Policy.IN_POOL : Policy.IN_PLACE);
    }
    if (schedule != null && !schedule.keep().isNone()) {
      String keep = schedule.keep().toString();
      boolean usual = schedule.every().equals(Cadence.of(schedule.keep()));
      values.put(
          ProtectionSetting.KEEP, usual ? List.of(keep) : List.of(keep, EVERY + schedule.every()));
      values.put(ProtectionSetting.AT, RequestSettings.text(schedule.at()));
      values.put(ProtectionSetting.QUIESCE, RequestSettings.flag(schedule.quiesce()));
    }
    values.put(ProtectionSetting.TO, to.stream().sorted().toList());
    values.put(ProtectionSetting.DEST_KEEP, RequestSettings.destKeep(history().destKeep()));
    values.put(ProtectionSetting.AWAY, history().away().values());
    if (bootTest != null) {
      values.put(ProtectionSetting.TEST_BOOT, RequestSettings.text(bootTest.every()));
      values.put(ProtectionSetting.PATTERN, RequestSettings.text(bootTest.spec().pattern()));
    }
    if (mirrors != null) {
      values.put(ProtectionSetting.BITMAPS, RequestSettings.flag(mirrors.bitmaps()));
      values.put(ProtectionSetting.PLAIN_MIRROR, RequestSettings.flag(mirrors.plain()));
    }
    return values;
  }
}
