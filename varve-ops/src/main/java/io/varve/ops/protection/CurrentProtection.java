// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.engine.Varve;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmSchedules;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// What is set up for one VM by its own name, as opposed to its disks and pools.
///
/// @param to the destinations that upkeep replicates it to
record CurrentProtection(
    @Nullable Schedule schedule, List<String> to, Verifications.@Nullable Schedule bootTest) {
  static final CurrentProtection NONE = new CurrentProtection(null, List.of(), null);

  static CurrentProtection of(Varve varve, String vm) {
    return new CurrentProtection(
        VmSchedules.of(varve).stored().stream()
            .filter(each -> each.subject().equals(new ScheduleSubject(ScheduleSubject.Kind.VM, vm)))
            .findFirst()
            .orElse(null),
        VmDirectory.of(varve).destinations(vm),
        Verifications.of(varve).schedules().stream()
            .filter(each -> each.spec().subject().equals(vm))
            .findFirst()
            .orElse(null));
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
    return VmSchedules.of(varve).stored().stream()
        .filter(each ->
            each.subject().kind() == ScheduleSubject.Kind.DISK
                && disks.contains(each.subject().name()))
        .toList();
  }
}
