// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.system.Drive;
import io.varve.api.system.DriveState;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.backup.Repositories;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.file.Presence;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.JobState;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Count;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.copy.Absences;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The destinations that may be away. Each has one finding, which is advice until it is overdue.
public record AwayChecks(Inventory inventory, Findings found) {
  /// The work that upkeep does or repeats when a drive has returned.
  private static final Set<FindingCode> WAITING =
      Set.of(
          FindingCode.SNAPSHOT_OVERDUE,
          FindingCode.SCRUB_OVERDUE,
          FindingCode.OPERATION_INTERRUPTED,
          FindingCode.JOB_FAILED,
          FindingCode.MERGE_BACKLOG,
          FindingCode.PRUNE_ADVISED);

  /// Runs after the checks whose findings it replaces.
  void run() {
    for (Absences.Entry entry : inventory.absences().all()) {
      if (!entry.waiting().isEmpty()) {
        found.all().removeIf(each -> WAITING.contains(each.code) && isOn(each, entry.place()));
        report(entry);
      }
    }
  }

  private static boolean isOn(Finding finding, Destination place) {
    if (place.isRepository()) {
      return finding.subjectKind == SubjectKind.REPOSITORY && finding.subject.equals(place.name());
    }
    return place.isLocalPool()
        && !finding.affects.isEmpty()
        && finding.affects.stream()
            .allMatch(each -> isIn(ScheduleSubject.parse(each).orElse(null), place));
  }

  private static boolean isIn(@Nullable ScheduleSubject subject, Destination place) {
    return subject != null
        && subject.kind() != ScheduleSubject.Kind.VM
        && isAt(subject.name(), place);
  }

  private static boolean isAt(String address, Destination place) {
    return address.equals(place.toString()) || address.startsWith(place + "/");
  }

  private void report(Absences.Entry entry) {
    Destination place = entry.place();
    LocalDrive drive = entry.drive();
    Fix fix =
        entry.isConnected()
            ? FixCommand.upkeep().to("The next upkeep updates it. To do that now")
            : drive == null
                ? FixCommand.manual("Make it reachable; the next upkeep updates it.")
                : FixCommand.manual(
                    "Connect and mount its drive; the next upkeep updates it."
                        + drive.adviceToAdd());
    Finding finding =
        found
            .add(
                FindingCode.DESTINATION_AWAY,
                SubjectKind.DESTINATION,
                place.toString(),
                String.join("; ", facts(entry)),
                fix)
            .urgentIf(entry.overdue())
            .covering((on, cause) ->
                isIn(on, place)
                    || isAt(cause.target(), place)
                    || (on == null && place.isLocalPool() && cause.is(ProblemCode.POOL_GONE)));
    for (CopyView copy : entry.waiting()) {
      finding.affecting(inventory.withDependents(ScheduleSubject.disk(copy.disk())));
    }
  }

  private List<String> facts(Absences.Entry entry) {
    List<String> facts = new ArrayList<>();
    String state = entry.isConnected() ? "it has returned" : "it is away";
    Instant due = entry.due().truncatedTo(ChronoUnit.SECONDS);
    if (!entry.required().isEmpty()) {
      facts.add(
          "%s, which the protection of %s does not permit"
              .formatted(state, owners(entry.required().stream())));
    } else if (due.equals(Instant.EPOCH)) {
      facts.add(state + ", and its last update is dated in the future");
    } else if (entry.overdue()) {
      facts.add("%s, and was due back by %s".formatted(state, due));
    } else {
      facts.add(entry.isConnected() ? state : "%s, and is due back by %s".formatted(state, due));
    }
    Instant copied = copied(entry.waiting());
    facts.add(
        copied == null
            ? "it has no copies yet"
            : "its copies are %s old".formatted(age(inventory.ageSeconds(copied))));
    String only = owners(entry.waiting().stream().filter(this::isOnlyCopy).map(CopyView::disk));
    if (!only.isEmpty()) {
      facts.add("no other destination has a newer copy of " + only);
    }
    LocalDrive drive = entry.drive();
    if (drive == null) {
      facts.add(Objects.requireNonNullElse(entry.waiting().getFirst().problem(), ""));
    } else if (drive.presence().isUnknownDrive()) {
      facts.add(drive.describe());
    }
    return facts;
  }

  /// True if the disk has newer snapshots than this copy, and no other destination has any of them.
  private boolean isOnlyCopy(CopyView copy) {
    Instant own = Inventory.stateTime(copy);
    return copy.behind() > 0
        && inventory.replicasOf(copy.disk()).stream()
            .map(Inventory::stateTime)
            .noneMatch(time -> time != null && (own == null || time.isAfter(own)));
  }

  /// The VMs of some disks, and the disks without one.
  private String owners(Stream<String> disks) {
    return Findings.some(
        disks.map(disk -> inventory.vmsByDisk().getOrDefault(disk, disk)).distinct().toList());
  }

  private static @Nullable Instant copied(List<CopyView> copies) {
    return copies.stream()
        .map(Inventory::stateTime)
        .filter(Objects::nonNull)
        .min(Comparator.naturalOrder())
        .orElse(null);
  }

  private static String age(long seconds) {
    Duration age = Duration.ofSeconds(seconds);
    if (age.toHours() < 2) {
      return "less than 2 hours";
    }
    return age.toDays() < 2 ? Count.of(age.toHours(), "hour") : Count.of(age.toDays(), "day");
  }

  /// The state of each destination that may be away.
  public static List<Drive> drives(OperationContext context, Inventory inventory) {
    List<Drive> drives = new ArrayList<>();
    for (Absences.Entry entry : inventory.absences().all()) {
      LocalDrive drive = entry.drive();
      DriveState state;
      if (entry.isConnected()) {
        state = isReady(context, inventory, entry) ? DriveState.READY : DriveState.BEHIND;
      } else {
        state = entry.overdue() ? DriveState.OVERDUE : DriveState.AWAY;
      }
      drives.add(
          new Drive(
              entry.place().toString(),
              drive == null ? null : drive.presence().path().toString(),
              state,
              copied(entry.copies()),
              entry.due()));
    }
    return drives;
  }

  private static boolean isReady(
      OperationContext context, Inventory inventory, Absences.Entry entry) {
    LocalDrive drive = entry.drive();
    if ((drive != null && drive.presence().state() == Presence.State.HUNG)
        || entry.copies().stream().anyMatch(copy -> copy.behind() > 0 || copy.problem() != null)) {
      return false;
    }
    if (!entry.place().isRepository()) {
      return inventory.jobs().stream()
          .noneMatch(job -> entry.isPool(job.pool()) && job.state() == JobState.RUNNING);
    }
    Repositories home = RepositoryAccess.of(context);
    try {
      Repositories.Entry repository = home.get(entry.place().name());
      return !home.isInUse(repository) && !home.hasPendingChecks(repository, inventory.time());
    } catch (IOException | VarveException e) {
      context.warn(
          "cannot tell whether %s is in use: %s".formatted(entry.place(), Problems.of(e).detail()));
      return false;
    }
  }
}
