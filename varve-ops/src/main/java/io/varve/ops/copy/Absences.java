// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.copy;

import io.varve.engine.ProblemCode;
import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// The destinations that may be away, and whether they are (ADR 69). It looks at the drives of this
/// host, and knows other destinations from their last transfer.
public record Absences(List<Absences.Entry> all) {
  public static final Absences NONE = new Absences(List.of());

  /// The clocks of a cluster's hosts may differ by this much.
  private static final Duration SKEW = Duration.ofMinutes(5);

  /// One destination.
  ///
  /// @param place without a disk
  /// @param drive null unless it is on this host
  /// @param copies all that upkeep updates there
  /// @param waiting those that upkeep cannot update, or could not at its last attempt
  /// @param required the disks among `waiting` that permit no absence
  /// @param due the first time at which a copy has been left for too long
  /// @param overdue that time has passed for one of `waiting`, or a disk permits no absence
  public record Entry(
      Destination place,
      @Nullable LocalDrive drive,
      List<CopyView> copies,
      List<CopyView> waiting,
      List<String> required,
      Instant due,
      boolean overdue) {

    public boolean isConnected() {
      return drive == null ? waiting.isEmpty() : drive.presence().isPresent();
    }

    /// True while it is away within its time, and until the next upkeep after its return.
    public boolean isExcused() {
      return !waiting.isEmpty() && !overdue;
    }

    /// True for a pool of this host.
    public boolean isPool(String name) {
      return place.isLocalPool() && place.name().equals(name);
    }
  }

  public static Absences read(OperationContext context) {
    List<Schedule> schedules = context.internals().vmSchedules().stored();
    // Every caller reports a pool that cannot be read by itself.
    return permitsAny(schedules)
        ? of(context, schedules, context.varve().copies().list((_, _) -> {}))
        : NONE;
  }

  private static boolean permitsAny(List<Schedule> schedules) {
    return schedules.stream().anyMatch(each -> !each.history().away().equals(AwayLimits.NONE));
  }

  /// The limits of each disk whose VM has any, by the disk's address.
  static Map<String, AwayLimits> limits(OperationContext context, List<Schedule> schedules) {
    Map<String, AwayLimits> byDisk = new HashMap<>();
    histories(context, schedules).forEach((disk, each) -> byDisk.put(disk, each.away()));
    return byDisk;
  }

  /// The policy of each disk whose VM permits an absence, by the disk's address.
  static Map<String, HistoryPolicy> histories(OperationContext context, List<Schedule> schedules) {
    Map<ScheduleSubject, HistoryPolicy> bySubject = new HashMap<>();
    schedules.stream()
        .filter(each -> !each.history().away().equals(AwayLimits.NONE))
        .forEach(each -> bySubject.put(each.subject(), each.history()));
    Map<String, HistoryPolicy> byDisk = new HashMap<>();
    if (!bySubject.isEmpty()) {
      for (VmDirectory.Listing vm : context.internals().vmDirectory().list()) {
        HistoryPolicy policy = bySubject.get(ScheduleSubject.vm(vm.name()));
        if (policy != null) {
          vm.disks().forEach(disk -> byDisk.putIfAbsent(disk, policy));
        }
      }
    }
    return byDisk;
  }

  public static Absences of(
      OperationContext context, List<Schedule> schedules, List<CopyView> copies) {
    Map<String, AwayLimits> limits = limits(context, schedules);
    if (limits.isEmpty()) {
      return NONE;
    }
    Function<CopyView, Optional<Duration>> limit =
        copy -> limits.getOrDefault(copy.disk(), AwayLimits.NONE).of(copy.to());
    Map<String, List<CopyView>> byPlace = new TreeMap<>();
    for (CopyView copy : copies) {
      if (copy.following()) {
        byPlace
            .computeIfAbsent(
                Destinations.parse(copy.to()).withoutDisk().toString(), _ -> new ArrayList<>())
            .add(copy);
      }
    }
    List<Entry> all = new ArrayList<>();
    byPlace.forEach((to, there) -> {
      Destination place = Destinations.parse(to);
      if (there.stream().anyMatch(copy -> limit.apply(copy).isPresent())
          && !hasVmDisks(context, place)) {
        all.add(entry(context, place, there, limit));
      }
    });
    return new Absences(all);
  }

  /// A pool that VMs run from is more than a destination, and is never away.
  public static boolean hasVmDisks(OperationContext context, Destination place) {
    return place.isLocalPool()
        && context.internals().vmDirectory().list().stream()
            .flatMap(vm -> vm.disks().stream())
            .anyMatch(disk -> Addresses.pool(disk).equals(place.name()));
  }

  private static Entry entry(
      OperationContext context,
      Destination place,
      List<CopyView> copies,
      Function<CopyView, Optional<Duration>> limit) {
    Instant now = context.clock().instant();
    LocalDrive drive = LocalDrive.of(context, place).orElse(null);
    boolean absent = drive != null && !drive.presence().isPresent();
    List<CopyView> waiting = new ArrayList<>();
    List<String> required = new ArrayList<>();
    Instant due = Instant.MAX;
    boolean overdue = false;
    for (CopyView copy : copies) {
      Duration allowed = limit.apply(copy).orElse(null);
      if (allowed == null) {
        if (absent) {
          waiting.add(copy);
          required.add(copy.disk());
        }
        continue;
      }
      Instant since =
          Optional.ofNullable(copy.last())
              .or(() ->
                  context.internals().restores().histories().firstFailure(copy.disk(), copy.to()))
              .orElse(now);
      // A time in the future is no evidence of a recent update.
      Instant end = since.isAfter(now.plus(SKEW)) ? Instant.EPOCH : since.plus(allowed);
      due = end.isBefore(due) ? end : due;
      if (absent || copy.problemCode() == ProblemCode.DESTINATION_AWAY) {
        waiting.add(copy);
        overdue |= end.isBefore(now);
      }
    }
    return new Entry(place, drive, copies, waiting, required, due, overdue || !required.isEmpty());
  }

  public Optional<Entry> at(Destination to) {
    return all.stream().filter(each -> each.place.equals(to.withoutDisk())).findFirst();
  }

  /// True for a pool that may be away, and is.
  public boolean isAbsentPool(String name) {
    return all.stream().anyMatch(each -> each.isPool(name) && !each.isConnected());
  }

  /// True if the finding about its destination reports this copy.
  public boolean isWaiting(CopyView copy) {
    return all.stream().anyMatch(each -> each.waiting.contains(copy));
  }

  public boolean isExcused(CopyView copy) {
    return all.stream().anyMatch(each -> each.isExcused() && each.waiting.contains(copy));
  }
}
