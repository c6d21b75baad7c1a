// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.engine.model.DiskView;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.VmSchedules;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.retention.RetentionChange;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/// Checks what a schedule would delete of the snapshots that exist.
final class ScheduleChange {
  private ScheduleChange() {}

  /// See [RetentionChange#requireHarmless].
  static void requireHarmless(OperationContext context, Schedule wanted) {
    VmSchedules schedules = context.internals().vmSchedules();
    Map<ScheduleSubject, Schedule> rules = new HashMap<>();
    schedules.stored().forEach(each -> rules.put(each.subject(), each));
    Map<String, String> vms = new HashMap<>();
    context
        .internals()
        .vmDirectory()
        .list()
        .forEach(vm -> vm.disks().forEach(disk -> vms.put(disk, vm.name())));
    ScheduleSubject subject = wanted.subject();
    Map<Schedule, List<String>> byFormerRule = new LinkedHashMap<>();
    for (String disk : disks(context, subject, vms)) {
      List<ScheduleSubject> nearestFirst = new ArrayList<>(List.of(ScheduleSubject.disk(disk)));
      Stream.ofNullable(vms.get(disk)).map(ScheduleSubject::vm).forEach(nearestFirst::add);
      nearestFirst.add(ScheduleSubject.pool(Addresses.pool(disk)));
      if (nearestFirst.stream()
          .takeWhile(each -> !each.equals(subject))
          .noneMatch(rules::containsKey)) {
        Schedule former =
            nearestFirst.stream()
                .flatMap(each -> Stream.ofNullable(rules.get(each)))
                .findFirst()
                .orElse(new Schedule(subject, Keep.NONE, wanted.every(), wanted.stopAt(), false));
        byFormerRule.computeIfAbsent(former, _ -> new ArrayList<>()).add(disk);
      }
    }
    byFormerRule.forEach((former, disks) -> {
      if (RetentionChange.isShorter(former.keep(), former.every(), wanted.keep(), wanted.every())) {
        new RetentionChange(
                former.keep(),
                former.every(),
                wanted.keep(),
                wanted.every(),
                schedules.expiry(disks, wanted.keep()),
                context.clock().instant())
            .requireHarmless(subject.toString(), "snapshot");
      }
    });
  }

  private static List<String> disks(
      OperationContext context, ScheduleSubject subject, Map<String, String> vms) {
    return switch (subject.kind()) {
      case DISK -> List.of(subject.name());
      case VM ->
          vms.keySet().stream().filter(disk -> subject.name().equals(vms.get(disk))).toList();
      case POOL ->
          context.varve().disks().list(subject.name()).stream().map(DiskView::address).toList();
    };
  }
}
