// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.Problem;
import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.RepositoryLock;
import io.varve.api.copy.CopyOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.backup.Repositories;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.file.HangGuard;
import io.varve.engine.file.Presence;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.Destination;
import io.varve.engine.text.Count;
import io.varve.engine.view.ReplicationLapse;
import io.varve.image.words.ShellWord;
import io.varve.ops.CopyKind;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.copy.DestinationLosses;
import io.varve.ops.copy.LocalDrive;
import io.varve.ops.peer.Destinations;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryLocks;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Replicas and repositories, as they were when they were last reached.
record DestinationChecks(
    OperationContext context, Inventory inventory, Findings found, List<UpkeepFailure> failures) {
  /// A daily replication, with some slack.
  private static final Duration REPLICA_AGE = Duration.ofHours(26);

  void repositoryRecords() throws IOException {
    Repositories home = RepositoryAccess.of(context);
    for (String name : context.caller().isLimitedToPools() ? List.<String>of() : home.names()) {
      try {
        home.get(name);
      } catch (VarveException | IOException e) {
        Problem problem = Problems.of(e);
        found
            .add(
                FindingCode.NOT_CHECKED,
                SubjectKind.REPOSITORY,
                name,
                problem.detail(),
                FixCommand.manual(
                    Objects.requireNonNullElse(problem.cure(), "Make that file readable.")))
            .affecting(sourcesOf(name))
            .covering((_, cause) -> cause.target().equals(Destination.repository(name).toString()))
            .covering((on, cause) -> on == null && cause.problem().equals(problem.code()));
      }
    }
  }

  /// One finding stands for every failure of a repository whose file system hangs.
  void hungRepositories() throws IOException {
    Repositories home = RepositoryAccess.of(context);
    for (String name : context.caller().isLimitedToPools() ? List.<String>of() : home.names()) {
      Destination place = Destination.repository(name);
      LocalDrive.of(context, place)
          .filter(drive -> drive.presence().state() == Presence.State.HUNG)
          .ifPresent(drive ->
              found
                  .add(
                      FindingCode.DESTINATION_AWAY,
                      SubjectKind.DESTINATION,
                      place.toString(),
                      drive.describe(),
                      FixCommand.manual(HangGuard.CURE))
                  .affecting(sourcesOf(name))
                  .covering((_, cause) -> cause.target().equals(place.toString())));
    }
  }

  /// A directory that has gone since it was last used, so that no failure is recorded yet.
  void absentRepositories() {
    Map<String, List<CopyView>> byDestination =
        inventory.promises().replicas().stream()
            .filter(
                copy -> isBackup(copy) && copy.following() && !context.caller().isLimitedToPools())
            .collect(Collectors.groupingBy(CopyView::to, LinkedHashMap::new, Collectors.toList()));
    byDestination.forEach((to, copies) -> {
      if (copies.stream()
              .noneMatch(copy -> copy.problem() != null || inventory.absences().isWaiting(copy))
          && failures.stream().noneMatch(each -> each.failure().cause().target().equals(to))) {
        LocalDrive.absent(context, Destinations.parse(to))
            .ifPresent(drive ->
                found
                    .add(
                        FindingCode.DESTINATION_AWAY,
                        SubjectKind.DESTINATION,
                        to,
                        drive.describe(),
                        FixCommand.manual("Connect and mount its drive." + drive.adviceToAdd()))
                    .affecting(sourcesOf(drive.place().name())));
      }
    });
  }

  void replicas() {
    // Decided first, because the findings below explain each other.
    Map<CopyView, @Nullable Finding> explained = new HashMap<>();
    for (CopyView copy : inventory.promises().replicas()) {
      String replica = Inventory.localReplica(copy);
      if (found.isUnreadable(replica)) {
        explained.put(copy, found.whyUnreadable(replica));
      } else if (copy.problem() != null) {
        reporterOf(copy).ifPresent(reporter -> explained.put(copy, reporter));
      }
    }
    Map<Finding, CopyView> all = new HashMap<>();
    for (CopyView copy : inventory.promises().replicas()) {
      Finding finding = inventory.absences().isWaiting(copy) ? null : replica(copy);
      if (finding != null) {
        finding.asConsequence();
        if (explained.containsKey(copy)) {
          finding.foldInto(explained.get(copy));
        }
        all.put(finding, copy);
      }
    }
    Map<List<Object>, List<Finding>> byCause = new LinkedHashMap<>();
    for (Finding each : found.fold()) {
      CopyView copy = all.get(each);
      if (copy != null) {
        Object cause =
            copy.following() && copy.problemCode() != null ? cause(copy) : each.code + source(copy);
        // Advice must not replace a failure.
        byCause
            .computeIfAbsent(List.of(copy.to(), cause, each.urgent), _ -> new ArrayList<>())
            .add(each);
      }
    }
    byCause.values().forEach(same -> merge(same, Objects.requireNonNull(all.get(same.getFirst()))));
  }

  private static FailureCause cause(CopyView copy) {
    return FailureCause.of(Step.REPLICATION, copy.problemCode()).at(copy.to());
  }

  private Optional<Finding> reporterOf(CopyView copy) {
    return found.reporter(ScheduleSubject.disk(copy.disk()), cause(copy));
  }

  /// True if a failure concerns the storage of a repository, whatever was being done there.
  private static boolean isOutage(FailureCause cause) {
    return cause.is(
        ProblemCode.IO_ERROR,
        ProblemCode.ACCESS_DENIED,
        ProblemCode.WRONG_CLOCK,
        ProblemCode.WRONG_PASSWORD,
        ProblemCode.REPOSITORY_NOT_FOUND,
        ProblemCode.NOT_LOCKED);
  }

  private void merge(List<Finding> same, CopyView copy) {
    Finding first = same.getFirst();
    if (same.stream().allMatch(each -> each.fixes.equals(first.fixes))) {
      first.replacing(same.subList(1, same.size()));
    } else {
      found
          .add(
              first.code,
              SubjectKind.DESTINATION,
              copy.to(),
              "%s; it affects %s"
                  .formatted(
                      first.message,
                      Findings.some(
                          same.stream().map(each -> RecordsPool.display(each.subject)).toList())),
              FixCommand.upkeep().to(retry(copy)))
          .from(first.origin)
          .replacing(same);
    }
  }

  private @Nullable Finding replica(CopyView copy) {
    ScheduleSubject disk = ScheduleSubject.disk(copy.disk());
    String problem = copy.problem();
    if (problem != null) {
      return found
          .add(
              FindingCode.REPLICATION_FAILED,
              disk,
              "%s to %s failed: %s".formatted(CopyKind.at(copy.to()).process(), copy.to(), problem),
              send(copy).to(retry(copy)))
          .or(forget(copy))
          .from(cause(copy))
          .covering((on, cause) ->
              cause.target().equals(copy.to())
                  && (cause.step() == Step.OBJECT_LOCK || cause.step() == Step.PRUNE
                      ? isOutage(cause(copy))
                      : disk.equals(on) || cause.equals(cause(copy))));
    }
    if (!isBackup(copy) && isAutomatic(copy) && copy.last() != null) {
      Optional<Finding> stopped =
          new DirectChecks(context, inventory, found).stoppedReplica(copy, disk);
      if (stopped.isPresent()) {
        return stopped.get().or(forget(copy)).from(cause(copy));
      }
    }
    if (!isBehind(copy)) {
      return null;
    }
    String lack =
        copy.behind() == 0
            ? "lacks the changes of more than a day"
            : "is %s behind".formatted(Count.of(copy.behind(), "snapshot"));
    return found
        .add(
            FindingCode.REPLICA_BEHIND,
            disk,
            "the %s in %s %s".formatted(CopyKind.at(copy.to()).noun(), copy.to(), lack),
            send(copy).to("Update it"))
        .or(forget(copy))
        .from(cause(copy))
        .urgentIf(isAutomatic(copy));
  }

  private static boolean isAutomatic(CopyView copy) {
    return copy.following() || copy.followedElsewhere();
  }

  private boolean isBehind(CopyView copy) {
    if (copy.last() == null) {
      return copy.following() && copy.behind() > 0;
    }
    DiskView disk = inventory.disks().get(copy.disk());
    if (inventory.isRecent(copy.last(), REPLICA_AGE)) {
      return copy.behind() > 0 && lacksOldSnapshot(copy);
    }
    return copy.behind() > 0 || (isAutomatic(copy) && disk != null && disk.changedSince());
  }

  /// An old base alone is no problem: the disk may have been idle until its newest snapshot.
  private boolean lacksOldSnapshot(CopyView copy) {
    Instant base = copy.baseCreated();
    if (inventory.isRecent(base, REPLICA_AGE) || found.isUnreadable(copy.disk())) {
      return false;
    }
    Map<String, SnapshotView> byName = new HashMap<>();
    context
        .varve()
        .snapshots()
        .list(DiskAddress.parseDisk(copy.disk()))
        .forEach(each -> byName.put(each.name(), each));
    DiskView disk = inventory.disks().get(copy.disk());
    for (SnapshotView at = disk == null ? null : byName.remove(disk.parent());
        at != null
            && (base == null
                || at.created().isAfter(base)
                || (inventory.isFuture(base) && !at.created().equals(base)));
        at = byName.remove(at.parent())) {
      if (!inventory.isRecent(at.created(), REPLICA_AGE)) {
        return true;
      }
    }
    return false;
  }

  /// Begins with the fix that the failed transfer gave, if upkeep ran it.
  private String retry(CopyView copy) {
    if (ReplicationLapse.affects(copy)) {
      return "Resume it";
    }
    return failures.stream()
        .map(UpkeepFailure::failure)
        .filter(each ->
            !context.caller().isLimitedToPools()
                && !each.cure().isEmpty()
                && each.cause().equals(cause(copy))
                && (copy.problemCode() != null
                    || each.subject().equals(EventSubject.of(copy.disk()))))
        .map(each -> each.cure().replaceFirst("[.]?$", ". Then try again"))
        .findFirst()
        .orElse("Try again; a failure prints its own fix");
  }

  /// The disk's VM, if all of its disks go to that destination.
  private String source(CopyView copy) {
    String vm = inventory.vmsByDisk().get(copy.disk());
    boolean whole =
        vm != null
            && (isBackup(copy)
                || (Destinations.parse(copy.to()).disk() == null
                    && inventory.disksOf(vm).stream()
                        .allMatch(disk ->
                            inventory.replicasOf(disk).stream()
                                .anyMatch(each -> each.to().equals(copy.to())))));
    return (vm != null && whole ? ScheduleSubject.vm(vm) : ScheduleSubject.disk(copy.disk()))
        .argument();
  }

  private static boolean isBackup(CopyView copy) {
    return Destination.repositoryIn(copy.to()).isPresent();
  }

  private FixCommand send(CopyView copy) {
    FixCommand send =
        Destination.repositoryIn(copy.to())
            .map(to ->
                FixCommand.of(BackupOperations.CREATE, "backup create")
                    .operand("what", source(copy))
                    .operand("repository", to.name()))
            .orElseGet(() ->
                FixCommand.of(CopyOperations.SEND, "replica send")
                    .operand("what", source(copy))
                    .operand("to", copy.to()));
    return send.flagIf(ReplicationLapse.affects(copy), "follow");
  }

  private Fix forget(CopyView copy) {
    return FixCommand.of(CopyOperations.FORGET, "replica forget")
        .operand("what", source(copy))
        .operand("to", copy.to())
        .to("Stop %s there; what was sent stays".formatted(CopyKind.at(copy.to()).gerund()));
  }

  void repositories() {
    for (RepositoryLock lock : RepositoryLocks.states(context)) {
      String problem = lock.problem();
      if (problem != null) {
        String to = Destination.repository(lock.repository()).toString();
        Optional<Finding> known = found.reporter(null, FailureCause.of(Step.OBJECT_LOCK).at(to));
        Finding finding =
            found
                .add(
                    FindingCode.LOCK_NOT_EXTENDED,
                    SubjectKind.REPOSITORY,
                    lock.repository(),
                    problem,
                    FixCommand.of(BackupOperations.LOCK_REPOSITORY, "repo lock")
                        .operand("repository", lock.repository())
                        .to("Try again; a failure prints its own fix"))
                .affecting(sourcesOf(lock.repository()))
                .covering(
                    (_, cause) -> cause.step() == Step.OBJECT_LOCK && cause.target().equals(to));
        known.ifPresent(finding::foldInto);
      }
    }
  }

  /// The damage that the last check has found, and verifications that lag.
  void verifications() throws IOException {
    Repositories home = RepositoryAccess.of(context);
    for (String name : context.caller().isLimitedToPools() ? List.<String>of() : home.names()) {
      Repositories.Entry entry;
      try {
        entry = home.get(name);
      } catch (RefusedException _) {
        // An earlier check reports that record.
        continue;
      }
      String problem = home.checkProblem(entry);
      if (problem != null) {
        damaged(name, problem, home.inventory(entry).damagedBackups());
      }
      if (home.inventory(entry).hasBackups()
          && home.verification(entry).isOverdue(inventory.time())
          && home.presence(entry).state() == Presence.State.PRESENT) {
        found
            .add(
                FindingCode.SCRUB_OVERDUE,
                SubjectKind.REPOSITORY,
                name,
                "the verification of its data is more than a week behind",
                FixCommand.upkeep().to("Each upkeep reads for up to 10 minutes. To continue now"))
            .advice();
      }
    }
  }

  /// @param backups those that are known to be damaged
  private void damaged(String repository, String problem, List<String> backups) {
    String to = Destination.repository(repository).toString();
    Finding finding;
    if (backups.isEmpty()) {
      finding =
          found.add(
              FindingCode.BACKUP_DAMAGED,
              SubjectKind.REPOSITORY,
              repository,
              "its check has failed: " + problem,
              check(repository)
                  .flag("readData")
                  .to("Run 'varve upkeep', which repairs what it can. Then check it"));
    } else {
      finding =
          found
              .add(
                  FindingCode.BACKUP_DAMAGED,
                  SubjectKind.REPOSITORY,
                  repository,
                  "%s cannot be restored: %s. The first problem: %s"
                      .formatted(
                          Count.of(backups.size(), "backup"), Findings.some(backups), problem),
                  check(repository)
                      .listing(
                          "The next backup repairs those whose data a snapshot still has",
                          "the rest"))
              .or(
                  FixCommand.manual(
                      "Delete each that stays damaged: varve backup delete %s %s"
                          .formatted(repository, ShellWord.of(backups.getFirst()))));
    }
    finding
        .affecting(sourcesOf(repository, backups))
        .covering((_, cause) ->
            cause.is(ProblemCode.CORRUPT_IMAGE)
                && (cause.step() == Step.PRUNE || cause.step() == Step.SCRUB)
                && cause.target().equals(to));
  }

  private static FixCommand check(String repository) {
    return FixCommand.of(BackupOperations.CHECK, "backup check").operand("repository", repository);
  }

  /// While a destination is failing, that finding comes first. The loss stays recorded.
  void losses() {
    List<Finding> earlier = found.fold();
    for (DestinationLosses.Loss loss : DestinationLosses.list(context)) {
      String to = loss.destination();
      Finding finding =
          found.add(
              FindingCode.DESTINATION_LOSS,
              SubjectKind.DESTINATION,
              to,
              loss.description(),
              FixCommand.of(CopyOperations.ACCEPT_LOSS, "replica accept-loss")
                  .operand("to", to)
                  .to("Find out why. Then acknowledge the loss, which deletes nothing"));
      loss.disks()
          .forEach(disk -> finding.affecting(inventory.withDependents(ScheduleSubject.disk(disk))));
      inventory.promises().replicas().stream()
          .filter(copy ->
              copy.to().equals(to) && copy.problem() != null && loss.disks().contains(copy.disk()))
          .findFirst()
          .ifPresent(copy -> finding.foldInto(reporterOf(copy).orElse(null)));
      earlier.stream()
          .filter(each ->
              each.code == FindingCode.BACKUP_DAMAGED
                  && to.equals(Destination.repository(each.subject).toString()))
          .forEach(finding::foldInto);
    }
  }

  private List<String> sourcesOf(String repository) {
    return sourcesOf(repository, _ -> true);
  }

  /// The sources of these backups; all sources if their names have changed since.
  private List<String> sourcesOf(String repository, List<String> backups) {
    Set<String> names =
        backups.stream().map(label -> label.replaceFirst("@.*", "")).collect(Collectors.toSet());
    List<String> named =
        sourcesOf(
            repository,
            disk ->
                names.contains(
                    inventory.vmsByDisk().getOrDefault(disk, disk.replaceFirst(".*/", ""))));
    return named.isEmpty() ? sourcesOf(repository) : named;
  }

  private List<String> sourcesOf(String repository, Predicate<String> disks) {
    return inventory.promises().replicas().stream()
        .filter(copy -> copy.to().equals(Destination.repository(repository).toString()))
        .filter(copy -> disks.test(copy.disk()))
        .flatMap(copy -> inventory.withDependents(ScheduleSubject.disk(copy.disk())).stream())
        .toList();
  }
}
