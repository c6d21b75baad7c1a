// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.Internals;
import io.varve.ops.Addresses;
import io.varve.ops.retention.RetentionGate;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/// The retention of replicas in pools, which is the schedule of the replica or else of its pool.
///
/// @param schedules of this host
public record ReplicaRetention(Varve varve, List<Schedule> schedules) {
  /// The address of a disk's replica on its host, or the one that it will get.
  public String address(String disk, Destination to) {
    return to.name()
        + "/"
        + Internals.of(varve)
            .restores()
            .histories()
            .replicaName(disk, to.toString())
            .orElse(Objects.requireNonNullElse(to.disk(), DiskAddress.parseDisk(disk).disk()));
  }

  /// The rule of a replica on this host; [Keep#NONE] if it keeps everything.
  public Keep rule(String replica) {
    return schedule(replica).map(Schedule::keep).orElse(Keep.NONE);
  }

  /// The rule that keeps whatever one of the replicas of these disks keeps.
  public Keep longest(List<String> disks, Destination to) {
    return disks.stream()
        .map(disk -> rule(address(disk, to)))
        .reduce(RetentionGate::either)
        .orElse(Keep.NONE);
  }

  /// The schedule that has that rule.
  public Optional<Schedule> schedule(String replica) {
    return Stream.of(ScheduleSubject.disk(replica), ScheduleSubject.pool(Addresses.pool(replica)))
        .flatMap(subject -> schedules.stream().filter(each -> each.subject().equals(subject)))
        .findFirst();
  }
}
