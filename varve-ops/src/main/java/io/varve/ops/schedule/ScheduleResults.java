// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.schedule.Schedule;
import io.varve.api.schedule.ScheduleScope;
import io.varve.api.schedule.ScheduleStatus;
import io.varve.api.schedule.UpkeepEvent;
import io.varve.api.schedule.UpkeepEventKind;
import io.varve.engine.model.ScheduleView;
import io.varve.ops.Enums;
import java.time.Duration;
import java.util.Objects;

/// Converts the engine's schedules to results.
final class ScheduleResults {
  private ScheduleResults() {}

  static Schedule of(io.varve.engine.model.Schedule schedule) {
    Duration timeout = schedule.freezeTimeout();
    return new Schedule(
        Enums.convert(schedule.subject().kind(), ScheduleScope.class),
        schedule.subject().name(),
        schedule.keep().toString(),
        schedule.every().toString(),
        schedule.stopAt(),
        schedule.quiesce(),
        timeout == null ? null : timeout.toSeconds(),
        Objects.toString(schedule.at(), null));
  }

  static ScheduleStatus of(ScheduleView view) {
    return new ScheduleStatus(
        of(view.schedule()),
        view.disks(),
        view.snapshots(),
        view.last(),
        view.next(),
        view.used() < 0 ? null : view.used(),
        view.problem());
  }

  static UpkeepEvent of(io.varve.engine.model.UpkeepEvent event) {
    return new UpkeepEvent(
        Enums.convert(event.kind(), UpkeepEventKind.class),
        event.subject().toString(),
        event.snapshots(),
        event.text(),
        event.cure().isEmpty() ? null : event.cure(),
        event.freedBytes(),
        event.jobs());
  }
}
