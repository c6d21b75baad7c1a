// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.Permission;
import io.varve.api.recovery.Verification;
import io.varve.api.recovery.VerificationOperations;
import io.varve.api.recovery.VerificationSchedule;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.integrity.IntegrityStatus;
import io.varve.engine.integrity.ScrubSchedule;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Destination;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.jspecify.annotations.Nullable;

/// The scheduled snapshots, scrubs and boot tests that are not happening.
record ScheduleChecks(OperationContext context, Inventory inventory, Findings found) {
  /// Several runs of the upkeep timer.
  static final Duration DELAY = Duration.ofMinutes(30);

  /// Upkeep runs one boot test or scrub after another.
  private static final Duration LONG_WORK_DELAY = Duration.ofDays(1);

  void snapshots() throws IOException {
    // A schedule was added recently, and upkeep has not run since.
    boolean waiting =
        UpkeepRecord.read(context)
            .filter(last -> !last.ran() && inventory.isRecent(last.time(), DELAY))
            .isPresent();
    DirectChecks direct = new DirectChecks(context, inventory, found);
    Map<String, List<Finding>> full = new TreeMap<>();
    for (ScheduleView view : inventory.promises().schedules()) {
      ScheduleSubject subject = view.schedule().subject();
      if (subject.kind() == ScheduleSubject.Kind.POOL && view.disks() == 0) {
        // The pool is empty, or all its disks have schedules of their own.
        continue;
      }
      String problem = view.problem();
      String overdue = overdue(view, waiting);
      if (problem != null) {
        Finding finding = blocked(view, problem);
        if (isFull(view)) {
          full.computeIfAbsent(poolOf(subject), _ -> new ArrayList<>()).add(finding);
        }
      } else if (direct.lacksRepository(view)) {
        direct.withoutRepository(subject);
      } else if (overdue != null) {
        found
            .add(FindingCode.SNAPSHOT_OVERDUE, subject, overdue, FixCommand.upkeep().to("Take it"))
            .asConsequence();
      }
    }
    full.forEach((pool, all) -> {
      if (all.size() > 1) {
        found
            .add(
                FindingCode.SCHEDULE_BLOCKED,
                SubjectKind.POOL,
                pool,
                "it is too full for the snapshots of "
                    + Findings.some(all.stream().map(each -> each.subject).toList()),
                CapacityChecks.freeSpace())
            .replacing(all);
      }
    });
  }

  private String poolOf(ScheduleSubject subject) {
    String storage =
        subject.kind() == ScheduleSubject.Kind.VM
            ? inventory.disksOf(subject.name()).stream().findFirst().orElse("")
            : subject.name();
    return storage.replaceFirst("/.*", "");
  }

  private static boolean isFull(ScheduleView view) {
    return view.schedule().stopAt() < 100 && view.used() >= view.schedule().stopAt();
  }

  private Finding blocked(ScheduleView view, String problem) {
    ScheduleSubject subject = view.schedule().subject();
    FixCommand set =
        FixCommand.of(ScheduleOperations.SET, "schedule set").operand("what", subject.argument());
    Fix first =
        isFull(view)
            ? CapacityChecks.freeSpace()
            : view.disks() == 0
                ? FixCommand.of(ScheduleOperations.REMOVE, "schedule remove")
                    .operand("what", subject.argument())
                    .to("Remove the schedule; its snapshots stay")
                : set.to("Set it again, as an administrator");
    Finding finding =
        found
            .add(
                FindingCode.SCHEDULE_BLOCKED,
                subject,
                "its schedule is not working: " + problem,
                first)
            .asConsequence()
            .covering(Step.SCHEDULE);
    if (isFull(view)) {
      finding
          .covering(Step.POOL_FULL)
          .or(set.option("stopAt", Math.min(100, view.used() + 5) + "%").to("Raise its limit"));
    }
    return finding;
  }

  private @Nullable String overdue(ScheduleView view, boolean waiting) {
    Instant last = view.last();
    Instant next = view.next();
    if (next == null || next.isAfter(inventory.time())) {
      return null;
    }
    if (last == null) {
      return waiting ? null : "its schedule has never run";
    }
    if (inventory.isFuture(last)) {
      return "its last snapshot is dated %s, which is in the future".formatted(last);
    }
    return inventory.isRecent(next, DELAY) ? null : "its snapshot has been due since " + next;
  }

  void scrubs() {
    inventory.promises().checksums().forEach(this::scrub);
  }

  private void scrub(String pool, IntegrityStatus status) {
    ScrubSchedule schedule = status.schedule();
    Instant oldest = status.oldestVerified();
    if (schedule != null
        && oldest != null
        && !inventory.isRecent(oldest, schedule.every().multipliedBy(2).plus(LONG_WORK_DELAY))) {
      found
          .add(
              FindingCode.SCRUB_OVERDUE,
              ScheduleSubject.pool(pool),
              "its scrub is overdue: a layer was last read at " + oldest,
              FixCommand.of(ScrubOperations.SCRUB, "scrub").operand("pool", pool).to("Run it"))
          .asConsequence();
    }
  }

  void bootTests() {
    Set<String> failed = new HashSet<>();
    for (Verification test : inventory.promises().bootTests()) {
      if (!test.passed()) {
        failed.add(test.vm());
        failed(
            test.vm(),
            test.pool(),
            null,
            "@%s failed its boot test: ".formatted(test.snapshot()),
            test.detail());
      }
    }
    for (VerificationSchedule schedule : inventory.promises().bootSchedules()) {
      Instant last = schedule.last();
      String problem = schedule.problem();
      boolean backup = schedule.repository() != null;
      if ((failed.contains(schedule.vm()) && !backup) || last == null || waitsForDrive(schedule)) {
        continue;
      }
      if (problem != null && (backup || !hasPassedSince(schedule, last))) {
        failed(
            schedule.vm(),
            schedule.pool(),
            schedule.repository(),
            backup ? "the boot test of its backup failed: " : "its boot test failed: ",
            problem);
      } else if (inventory.isFuture(last)
          || Cadence.parse(schedule.every())
              .next(last, ZoneId.systemDefault())
              .isBefore(inventory.time().minus(LONG_WORK_DELAY))) {
        found
            .add(
                FindingCode.BOOT_TEST_OVERDUE,
                ScheduleSubject.vm(schedule.vm()),
                "its boot test is overdue; the last one ran at " + last,
                FixCommand.upkeep().to("Run it"))
            .asConsequence();
      }
    }
  }

  private boolean waitsForDrive(VerificationSchedule test) {
    String repository = test.repository();
    String place = repository == null ? test.pool() : Destination.repository(repository).toString();
    return test.problem() == null
        && inventory.absences().all().stream()
            .anyMatch(each -> !each.waiting().isEmpty() && each.place().toString().equals(place));
  }

  /// A test by hand clears the failure of a scheduled one.
  private boolean hasPassedSince(VerificationSchedule schedule, Instant last) {
    return inventory.promises().bootTests().stream()
        .filter(test -> schedule.pool() == null || schedule.pool().equals(test.pool()))
        .anyMatch(test ->
            test.vm().equals(schedule.vm())
                && test.time().isAfter(last)
                && !inventory.isFuture(test.time()));
  }

  private void failed(
      String vm, @Nullable String pool, @Nullable String repository, String prefix, String detail) {
    FixCommand verify =
        FixCommand.of(VerificationOperations.VERIFY, "vm verify")
            .word(Verifications.Spec.subject(repository, pool, vm))
            .field("vm", vm)
            .field("pool", pool)
            .field("repository", repository)
            .option("pool", repository == null ? null : pool);
    Optional<Verifications.Spec> scheduled =
        context.internals().verifications().schedules().stream()
            .map(Verifications.Schedule::spec)
            .filter(spec ->
                spec.vm().equals(vm)
                    && Objects.equals(spec.repository(), repository)
                    && (spec.pool() == null || spec.pool().equals(pool)))
            .findFirst();
    scheduled.ifPresent(spec ->
        verify
            .option("pattern", spec.pattern())
            .option("timeout", spec.timeout().toSeconds() + "s")
            .option("libvirt", context.caller().has(Permission.ADMINISTER) ? spec.libvirt() : null)
            .list("exclude", spec.exclude()));
    String hint =
        scheduled.map(Verifications.Spec::pattern).isPresent()
            ? ""
            : ", with --pattern if the guest has no agent";
    found
        .add(
            FindingCode.BOOT_TEST_FAILED,
            ScheduleSubject.vm(vm),
            prefix + detail,
            verify.to("Remove the cause, then test it again" + hint))
        .asConsequence()
        .from(FailureCause.of(Step.BOOT_TEST).at(Objects.requireNonNullElse(repository, "")))
        .covering((_, cause) -> cause.step() == Step.BOOT_TEST && cause.target().equals(vm));
  }
}
