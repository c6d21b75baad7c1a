// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.api.backup.BackupOperations;
import io.varve.api.backup.RepositoryLock;
import io.varve.api.copy.CopyOperations;
import io.varve.api.recovery.Verification;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.AttentionKind;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.VarveException;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.integrity.ScrubSchedule;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.Count;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.view.VmDirectory;
import io.varve.image.words.ShellWord;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import io.varve.ops.recovery.VerificationHandlers;
import io.varve.ops.repository.RepositoryAccess;
import io.varve.ops.repository.RepositoryLocks;
import io.varve.ops.schedule.UpkeepRecord;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Finds the schedules, replications, scrubs and boot tests that are not happening. It asks no VM.
public final class LapsedPromises {
  /// Several runs of the upkeep timer.
  private static final Duration SCHEDULE_DELAY = Duration.ofMinutes(30);

  /// An hourly cron job, with some slack.
  private static final Duration UPKEEP_SILENCE = Duration.ofHours(2);

  /// A daily replication, with some slack.
  private static final Duration REPLICA_AGE = Duration.ofHours(26);

  /// Upkeep runs one boot test or scrub after another.
  private static final Duration LONG_WORK_DELAY = Duration.ofDays(1);

  private final OperationContext context;
  private final Instant now;
  private final @Nullable UpkeepRecord upkeep;
  private final List<AttentionItem> items = new ArrayList<>();
  private @Nullable Map<String, ScheduleSubject> vmsByDisk;

  private LapsedPromises(OperationContext context) {
    this.context = context;
    this.now = context.clock().instant();
    this.upkeep = UpkeepRecord.read(context).orElse(null);
  }

  public static List<AttentionItem> find(
      OperationContext context, List<PoolView> pools, Promises promises) {
    LapsedPromises found = new LapsedPromises(context);
    if (promises.any()) {
      found.timer(pools);
    }
    promises.schedules().forEach(found::schedule);
    promises.replicas().forEach(found::replica);
    promises.checksums().forEach(found::scrub);
    found.bootTests(promises);
    promises.suspended().forEach(found::suspended);
    RepositoryLocks.states(context).forEach(found::objectLock);
    RepositoryLocks.failedChecks(context).forEach(found::failedCheck);
    return found.items;
  }

  private void timer(List<PoolView> pools) {
    SystemdUnit timer = SystemdUnit.UPKEEP_TIMER;
    boolean packaged;
    try {
      packaged = timer.existsFor(context.home());
      if (packaged && timer.systemctl("is-active")) {
        return;
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    // Without the unit, a long interval may be intended. Overdue work has its own items.
    if (packaged || (upkeep != null && isOlder(upkeep.time(), UPKEEP_SILENCE))) {
      for (PoolView pool : pools) {
        items.add(
            new AttentionItem(
                AttentionKind.SCHEDULE_FAILED,
                SubjectKind.POOL,
                pool.name(),
                packaged
                    ? timer.unit() + " is not running"
                    : "upkeep has not run for more than two hours",
                Fixes.manual(
                    packaged
                        ? "Start it: systemctl enable --now " + timer.unit()
                        : "Run 'varve upkeep' every 15 minutes, from a timer or from cron."),
                packaged));
      }
    }
  }

  private void schedule(ScheduleView view) {
    ScheduleSubject subject = view.schedule().subject();
    SubjectKind kind = Enums.convert(subject.kind(), SubjectKind.class);
    Instant next = view.next();
    if (kind == SubjectKind.POOL && view.disks() == 0) {
      // The pool is empty, or all its disks have schedules of their own.
      return;
    }
    if (view.problem() != null) {
      add(
          AttentionKind.SCHEDULE_FAILED,
          kind,
          subject.name(),
          "its schedule is not working: " + view.problem(),
          Fixes.manual("Remove the cause, or change the schedule: varve schedule set --help"));
    } else if (next != null
        && (view.last() == null ? !isWaitingForUpkeep() : isOlder(next, SCHEDULE_DELAY))) {
      add(
          AttentionKind.SCHEDULE_FAILED,
          kind,
          subject.name(),
          view.last() == null
              ? "its schedule has never run"
              : "its snapshot has been due since " + next,
          runUpkeep());
    }
  }

  private void suspended(VmDirectory.Suspended vm) {
    items.add(
        new AttentionItem(
            AttentionKind.VM_PROBLEM,
            SubjectKind.VM,
            vm.name(),
            vm.describe(),
            Fixes.manual(vm.cure()),
            false));
  }

  /// True if a schedule was added recently, and upkeep has not run since.
  private boolean isWaitingForUpkeep() {
    return upkeep != null && !upkeep.ran() && !isOlder(upkeep.time(), SCHEDULE_DELAY);
  }

  private static Fix runUpkeep() {
    return Fixes.request(
        "Run varve upkeep, which reports failures. Enable its timer: systemctl enable --now"
            + " varve-upkeep.timer",
        ScheduleOperations.UPKEEP,
        Map.of());
  }

  private void replica(CopyView copy) {
    Instant last = copy.last();
    boolean old = last == null ? copy.following() : isOlder(last, REPLICA_AGE);
    if (copy.problem() == null && (copy.behind() == 0 || !old)) {
      return;
    }
    items.add(
        new AttentionItem(
            AttentionKind.REPLICA_STALE,
            SubjectKind.DISK,
            copy.disk(),
            copy.problem() != null
                ? "replication to %s failed: %s".formatted(copy.to(), copy.problem())
                : "the replica in %s is %s behind"
                    .formatted(copy.to(), Count.of(copy.behind(), "snapshot")),
            retry(copy),
            copy.problem() != null || copy.following() || copy.followedElsewhere()));
  }

  private Fix retry(CopyView copy) {
    String advice = "Try again; a failure prints its own fix: ";
    if (!copy.to().startsWith(RepositoryAccess.PREFIX)) {
      return Fixes.request(
          advice + "varve replica send %s %s".formatted(copy.disk(), ShellWord.of(copy.to())),
          CopyOperations.SEND,
          Map.of("what", ScheduleSubject.disk(copy.disk()).argument(), "to", copy.to()));
    }
    // A backup must have all disks of a VM.
    String repository = copy.to().substring(RepositoryAccess.PREFIX.length());
    String what =
        vmsByDisk().getOrDefault(copy.disk(), ScheduleSubject.disk(copy.disk())).argument();
    return Fixes.request(
        advice + "varve backup create %s %s".formatted(what, repository),
        BackupOperations.CREATE,
        Map.of("what", what, "repository", repository));
  }

  private Map<String, ScheduleSubject> vmsByDisk() {
    if (vmsByDisk == null) {
      Map<String, ScheduleSubject> found = new HashMap<>();
      try {
        for (VmDirectory.Listing vm : VmDirectory.of(context.varve()).list()) {
          vm.disks().forEach(disk -> found.put(disk, ScheduleSubject.vm(vm.name())));
        }
      } catch (VarveException e) {
        context.warn("cannot find the VMs of the disks: " + e.reason());
      }
      vmsByDisk = found;
    }
    return vmsByDisk;
  }

  private void failedCheck(String repository, String problem) {
    add(
        AttentionKind.REPLICA_STALE,
        SubjectKind.REPOSITORY,
        repository,
        "its check has failed: " + problem,
        Fixes.manual(
            "Back up again, which uploads the lost chunks that the VM still has. Delete the backups that stay damaged. Then run: varve backup check %s --read-data"
                .formatted(repository)));
  }

  private void objectLock(RepositoryLock lock) {
    String problem = lock.problem();
    if (problem != null) {
      add(
          AttentionKind.REPLICA_STALE,
          SubjectKind.REPOSITORY,
          lock.repository(),
          problem,
          Fixes.request(
              "Try again; a failure prints its own fix: varve repo lock " + lock.repository(),
              BackupOperations.LOCK_REPOSITORY,
              Map.of("repository", lock.repository())));
    }
  }

  private void scrub(String pool, IntegrityStatus status) {
    ScrubSchedule schedule = status.schedule();
    Instant oldest = status.oldestVerified();
    if (schedule != null
        && oldest != null
        && isOlder(oldest, schedule.every().multipliedBy(2).plus(LONG_WORK_DELAY))) {
      add(
          AttentionKind.SCHEDULE_FAILED,
          SubjectKind.POOL,
          pool,
          "its scrub is overdue: a layer has not been read since " + oldest,
          Fixes.request(
              "Run it: varve scrub " + pool, ScrubOperations.SCRUB, Map.of("pool", pool)));
    }
  }

  private void bootTests(Promises promises) {
    Set<String> failed = new HashSet<>();
    for (Verification test : promises.bootTests()) {
      if (!test.passed()) {
        failed.add(test.vm());
        bootTest(
            test.vm(),
            test.pool() + "/" + test.vm(),
            "@%s failed its boot test: %s".formatted(test.snapshot(), test.detail()));
      }
    }
    for (VerificationSchedule schedule : promises.bootSchedules()) {
      Instant last = schedule.last();
      if ((failed.contains(schedule.vm()) && schedule.repository() == null)
          || last == null
          || hasPassedSince(promises, schedule, last)) {
        continue;
      }
      if (schedule.problem() != null) {
        boolean backup = schedule.repository() != null;
        bootTest(
            schedule.vm(),
            VerificationHandlers.subject(schedule) + (backup ? " --pool " + schedule.pool() : ""),
            (backup ? "the boot test of its backup failed: " : "its boot test failed: ")
                + schedule.problem());
      } else if (isOlder(
          Cadence.parse(schedule.every()).next(last, ZoneId.systemDefault()), LONG_WORK_DELAY)) {
        add(
            AttentionKind.SCHEDULE_FAILED,
            SubjectKind.VM,
            schedule.vm(),
            "its boot test is overdue; the last one ran at " + last,
            runUpkeep());
      }
    }
  }

  /// A test by hand clears the failure of a scheduled one.
  private static boolean hasPassedSince(
      Promises promises, VerificationSchedule schedule, Instant last) {
    return schedule.problem() != null
        && schedule.repository() == null
        && promises.bootTests().stream()
            .filter(test -> schedule.pool() == null || schedule.pool().equals(test.pool()))
            .anyMatch(test -> test.vm().equals(schedule.vm()) && test.time().isAfter(last));
  }

  private void bootTest(String vm, String arguments, String message) {
    String command = "varve vm verify " + arguments;
    add(
        AttentionKind.VM_PROBLEM,
        SubjectKind.VM,
        vm,
        message,
        Fixes.manual(
            "Remove the cause, then test it again, with --pattern if the guest has no agent: "
                + command));
  }

  private boolean isOlder(Instant time, Duration age) {
    return time.isBefore(now.minus(age));
  }

  private void add(
      AttentionKind kind, SubjectKind subjectKind, String subject, String message, Fix fix) {
    items.add(new AttentionItem(kind, subjectKind, subject, message, fix, true));
  }
}
