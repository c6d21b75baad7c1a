// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.policy;

import io.varve.api.schedule.ScheduleScope;
import io.varve.api.schedule.SetSchedule;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.Enums;
import java.time.Duration;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// A schedule in the settings that a backup or a replica stores. It names no subject, because a
/// restore may rename disks and pools.
///
/// @param device of the disk that follows it; null for the VM's own schedule
public record StoredSchedule(
    ScheduleScope scope,
    @Nullable String device,
    String keep,
    String every,
    @Nullable String at,
    boolean quiesce,
    int stopAt,
    @Nullable Long freezeTimeoutSeconds) {
  public static StoredSchedule of(Schedule schedule, @Nullable String device) {
    Duration timeout = schedule.quiesce() ? schedule.freezeTimeout() : null;
    return new StoredSchedule(
        Enums.convert(schedule.subject().kind(), ScheduleScope.class),
        device,
        schedule.keep().toString(),
        schedule.every().toString(),
        Objects.toString(schedule.at(), null),
        schedule.quiesce(),
        schedule.stopAt(),
        timeout == null ? null : timeout.toSeconds());
  }

  /// The request that gives it to a subject.
  public SetSchedule request(ScheduleSubject subject) {
    String timeout = freezeTimeoutSeconds == null ? null : freezeTimeoutSeconds + "s";
    return new SetSchedule(
        subject.argument(), keep, every, stopAt + "%", timeout, quiesce, at, null);
  }

  /// True if both have the same settings, whatever they apply to.
  public boolean agrees(@Nullable StoredSchedule other) {
    ScheduleSubject any = ScheduleSubject.pool("any");
    return other != null && request(any).equals(other.request(any));
  }
}
