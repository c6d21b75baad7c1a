// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.engine.ProblemCode;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Names;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.Absences;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.peer.Destinations;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Recognizes the failures of an upkeep that an absent destination explains, whichever step they
/// come from. Not thread-safe.
final class AbsentDrives {
  /// @param excuse what to report instead of a failure; null if the destination must be there
  record Absent(Destination place, @Nullable UpkeepEvent excuse) {}

  private final OperationContext context;

  /// Empty for a pool that is more than a destination.
  private final Map<Destination, Optional<Absent>> known = new HashMap<>();

  AbsentDrives(OperationContext context) {
    this.context = context;
  }

  /// A destination may have become overdue.
  void nextRound() {
    known.clear();
  }

  Optional<Absent> explain(EventSubject subject, FailureCause cause) {
    if (cause.is(ProblemCode.DESTINATION_AWAY)) {
      return judge(Destinations.parse(cause.target()).withoutDisk());
    }
    boolean concernsStorage =
        cause.step() != FailureCause.Step.REPLICATION
            || cause.is(
                ProblemCode.POOL_GONE, ProblemCode.IO_ERROR, ProblemCode.REPOSITORY_NOT_FOUND);
    return concernsStorage
        ? named(cause.step() == FailureCause.Step.REPLICATION ? cause.target() : subject.toString())
        : Optional.empty();
  }

  /// @param subject a pool, a disk or a snapshot in it, a repository, or any other text
  Optional<Absent> named(String subject) {
    String name = subject.replaceFirst("/.*", "");
    String repository = Destination.repositoryIn(name).map(Destination::name).orElse(name);
    if (!Names.isValid(repository)) {
      return Optional.empty();
    }
    Destination place =
        context.internals().poolNames().contains(name)
            ? Destinations.parse(name)
            : Destinations.ofRepository(repository);
    return LocalDrive.absent(context, place).flatMap(_ -> judge(place));
  }

  private Optional<Absent> judge(Destination place) {
    return known.computeIfAbsent(
        place,
        _ ->
            Absences.hasVmDisks(context, place)
                ? Optional.empty()
                : Optional.of(
                    new Absent(
                        place,
                        Absences.read(context)
                            .at(place)
                            .filter(Absences.Entry::isExcused)
                            .map(AbsentDrives::note)
                            .orElse(null))));
  }

  private static UpkeepEvent note(Absences.Entry entry) {
    LocalDrive drive = entry.drive();
    String text =
        "away, and due back by "
            + entry.due().truncatedTo(ChronoUnit.SECONDS)
            + (drive == null || drive.add().isEmpty()
                ? ""
                : "; %s.%s".formatted(drive.describe(), drive.adviceToAdd()));
    return new UpkeepEvent(
        UpkeepEvent.Kind.NOTE,
        EventSubject.of(entry.place().toString()),
        List.of(),
        text,
        "",
        0,
        List.of());
  }
}
