// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.VarveException;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Lists schedules with their state.
record ScheduleViews(Context context, EngineServices services) {

  List<ScheduleView> all(ScheduleAssignments units) {
    List<Schedule> schedules = new ArrayList<>(units.schedules());
    schedules.sort(
        Comparator.comparing((Schedule each) -> each.subject().kind())
            .thenComparing(each -> each.subject().name()));
    return Problems.reading(() -> schedules.stream().map(each -> view(each, units)).toList());
  }

  private ScheduleView view(Schedule schedule, ScheduleAssignments units) {
    Instant now = context.config().clock().instant();
    int disks = 0;
    int snapshots = 0;
    int used = -1;
    boolean needsSpace = false;
    Instant last = null;
    Instant next = null;
    for (ScheduleTarget unit : units.all()) {
      if (!unit.schedule().subject().equals(schedule.subject())) {
        continue;
      }
      for (ResolvedDisk disk : unit.disks()) {
        Instant ran = context.read(tx -> ScheduleRunRow.last(tx, disk.disk())).orElse(null);
        disks++;
        snapshots += countSnapshots(disk);
        used = Math.max(used, FileSystemUsage.percent(disk.poolDir().root()));
        needsSpace |= !unit.mirrors() || !MirrorRow.isDirect(context, disk.disk());
        last = later(last, ran);
        Instant due = ScheduledSnapshots.next(unit, ran, now, context.config().zone());
        Instant sure = due == null ? now : due;
        next = next == null || sure.isBefore(next) ? sure : next;
      }
    }
    boolean full = needsSpace && schedule.stopAt() < 100 && used >= schedule.stopAt();
    String state =
        disks == 0
            ? withoutDisks(schedule.subject(), units)
            : full ? "its pool is %d%% full: no snapshots are taken".formatted(used) : null;
    String problem =
        schedule.keep().isNone()
            ? null
            : units.problems().stream()
                .filter(each -> each.subject().equals(EventSubject.of(schedule.subject())))
                .map(ScheduleAssignments.Problem::text)
                .findFirst()
                .orElse(state);
    return new ScheduleView(
        schedule, disks, snapshots, last, schedule.keep().isNone() ? null : next, used, problem);
  }

  private static String withoutDisks(ScheduleSubject subject, ScheduleAssignments units) {
    return subject.kind() == ScheduleSubject.Kind.VM && units.isSuspended(subject.name())
        ? "suspended until the VM is added again"
        : "it applies to no disk";
  }

  private int countSnapshots(ResolvedDisk disk) {
    try {
      return RetentionCandidate.scheduled(context, services, disk).size();
    } catch (VarveException e) {
      context.warn("the snapshots of %s are not counted".formatted(disk.address()), e);
      return 0;
    }
  }

  private static @Nullable Instant later(@Nullable Instant one, @Nullable Instant other) {
    return one == null || other != null && other.isAfter(one) ? other : one;
  }
}
