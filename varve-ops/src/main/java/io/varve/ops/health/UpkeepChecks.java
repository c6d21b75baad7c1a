// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.Permission;
import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.job.JobOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.text.Count;
import io.varve.engine.text.Names;
import io.varve.engine.view.OwnJobs.Deferred;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.Deliveries;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.HookCoverage;
import io.varve.ops.io.SystemdUnit;
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Whether upkeep runs and succeeds, and whether somebody would learn of a problem.
record UpkeepChecks(OperationContext context, Inventory inventory, Findings found) {
  static final String UNREADABLE_HOOK = "unreadable-hook";

  /// An hourly cron job, with some slack.
  static final Duration SILENCE = Duration.ofHours(2);

  private static final Set<FindingCode> OVERDUE =
      Set.of(
          FindingCode.SNAPSHOT_OVERDUE,
          FindingCode.REPLICA_BEHIND,
          FindingCode.SCRUB_OVERDUE,
          FindingCode.BOOT_TEST_OVERDUE);

  void hooks() throws IOException {
    if (context.caller().isLimitedToPools()) {
      return;
    }
    HookCoverage coverage = new HookCoverage(context);
    List<Hook> hooks =
        coverage.all(why ->
            inventory
                .gaps()
                .add(
                    "hooks",
                    null,
                    UNREADABLE_HOOK,
                    why,
                    "Correct the file, or delete it and set the hook again."));
    List<Hook> unmatched = coverage.unmatchedOf(hooks);
    Set<String> unusable = new HashSet<>();
    for (Hook hook : hooks) {
      Optional<String> problem =
          hook.required() && unmatched.contains(hook)
              ? Optional.of(HookCoverage.describe(hook))
              : hook.required() || notifies(hook)
                  ? coverage.missingProgram(hook)
                  : Optional.empty();
      problem.ifPresent(_ -> unusable.add(hook.name()));
      problem.ifPresent(text ->
          found
              .add(
                  FindingCode.HOOK_UNUSABLE,
                  SubjectKind.SERVICE,
                  "hooks",
                  forCaller(text, "a hook cannot run"),
                  FixCommand.of(HookOperations.REMOVE, "hook remove")
                      .operand("name", hook.name())
                      .to("Set it again correctly, or remove it"))
              .from(FailureCause.of(Step.HOOK).at(hook.name()))
              // A required hook refuses the snapshot with that code.
              .covering((_, cause) ->
                  cause.step() == Step.HOOK
                      || (hook.required() && cause.is(ProblemCode.NOT_ALLOWED_HERE))));
    }
    Map<String, Deliveries.Failing> failing = new HashMap<>();
    new Deliveries(context).all().forEach(each -> failing.put(each.hook(), each));
    List<Hook> notifying =
        hooks.stream().filter(hook -> notifies(hook) && !unmatched.contains(hook)).toList();
    List<Deliveries.Failing> broken =
        notifying.stream().flatMap(hook -> Stream.ofNullable(failing.get(hook.name()))).toList();
    List<Deliveries.Failing> waiting =
        hooks.stream()
            .filter(hook -> hook.on() == HookEvent.FAILURE)
            .flatMap(hook -> Stream.ofNullable(failing.get(hook.name())))
            .filter(each -> !each.alerts().isEmpty())
            .toList();
    waiting.stream().filter(each -> !unusable.contains(each.hook())).forEach(this::undelivered);
    if (inventory.promises().any()
        && broken.size() == notifying.size()
        && waiting.isEmpty()
        && !inventory.isRecent(LastScrape.read(context), Duration.ofDays(1))) {
      nobodyNotified(broken);
    }
  }

  private void nobodyNotified(List<Deliveries.Failing> broken) {
    String message = "nobody would be notified of a problem";
    if (!broken.isEmpty()) {
      found
          .add(
              FindingCode.NOBODY_NOTIFIED,
              SubjectKind.SERVICE,
              "hooks",
              message + ": " + forCaller(broken.getFirst().reason(), "a hook has failed"),
              FixCommand.of(HookOperations.TEST, "hook test")
                  .operand("name", broken.getFirst().hook())
                  .to("Correct the hook or its server, and test it"))
          .advice();
      return;
    }
    found
        .add(
            FindingCode.NOBODY_NOTIFIED,
            SubjectKind.SERVICE,
            "hooks",
            message,
            FixCommand.of(HookOperations.SET, "hook set")
                .operand("name", "syslog")
                .option("on", "failure")
                .option("command", "logger -p err -t varve")
                .to(
                    "Send mail with 'varve hook set mail --on failure --mail ADDRESS', scrape the"
                        + " metrics, or use the system log if you monitor it"))
        .advice();
  }

  private void undelivered(Deliveries.Failing hook) {
    found
        .add(
            FindingCode.ALERT_UNDELIVERED,
            SubjectKind.SERVICE,
            "hooks",
            "%s could not be delivered: %s"
                .formatted(
                    Count.of(hook.alerts().size(), "alert"),
                    forCaller(hook.reason(), "a hook has failed")),
            FixCommand.upkeep().after("Correct the hook or its server"))
        .from(FailureCause.of(Step.HOOK).at(hook.hook()))
        .covering((on, cause) -> on == null && cause.step() == Step.HOOK);
  }

  private static boolean notifies(Hook hook) {
    return Set.of(HookEvent.FAILURE, HookEvent.UPKEEP_OK, HookEvent.REPORT).contains(hook.on());
  }

  /// Hooks are secret, and a failure may quote a hook, a guest's console or another pool.
  private String forCaller(String text, String redacted) {
    return context.caller().has(Permission.ADMINISTER) ? text : redacted;
  }

  void failures(List<UpkeepFailure> failures) {
    Map<List<Object>, Finding> byCause = new HashMap<>();
    List<Finding> overdue = overdue();
    for (UpkeepFailure each : failures) {
      ScheduleSubject subject = each.subject(inventory);
      if (!isVisible(subject)) {
        continue;
      }
      Optional<Finding> explanation = found.explanation(subject, each.failure().cause());
      List<String> failing = failing(each.failure(), subject);
      explanation.ifPresent(finding -> finding.representing(failing));
      if (each.explained() || explanation.isPresent()) {
        continue;
      }
      Finding finding =
          byCause.computeIfAbsent(
              List.of(each.failure().subject(), each.failure().cause()),
              _ -> failed(each, subject).from(each.failure().cause()));
      finding.representing(failing);
      if (subject != null) {
        finding
            .affecting(inventory.withDependents(subject))
            .replacing(
                overdue.stream()
                    .filter(late ->
                        late.code == FindingCode.SNAPSHOT_OVERDUE
                            ? late.affects.contains(subject.argument())
                            : late.subject.equals(subject.name()))
                    .toList());
      }
    }
  }

  /// The failure of a pool, such as damage in one of its files, need not concern all its VMs.
  private List<String> failing(Failure failure, @Nullable ScheduleSubject subject) {
    return Stream.concat(
            Stream.ofNullable(subject),
            failure.affects().stream().flatMap(each -> ScheduleSubject.parse(each).stream()))
        // The boot test of a backup or replica has its source as the name of its VM.
        .filter(each -> each.kind() != ScheduleSubject.Kind.VM || Names.isValid(each.name()))
        .filter(this::isVisible)
        .flatMap(each ->
            each.kind() == ScheduleSubject.Kind.POOL
                ? Stream.of(each.argument())
                : inventory.withDependents(each).stream())
        .toList();
  }

  private Finding failed(UpkeepFailure stored, @Nullable ScheduleSubject subject) {
    Failure failure = stored.failure();
    String message =
        forCaller(failure.message(), "the last upkeep failed; an administrator can see why");
    String cure = forCaller(failure.cure(), "");
    Fix fix =
        FixCommand.upkeep()
            .after(cure.isEmpty() ? "Remove the cause" : cure.replaceFirst("[.]?$", "."));
    return subject == null
        ? found.add(
            FindingCode.UPKEEP_FAILED,
            SubjectKind.SERVICE,
            failure.subject().toString(),
            message,
            fix)
        : found.add(FindingCode.UPKEEP_FAILED, subject, message, fix);
  }

  private boolean isVisible(@Nullable ScheduleSubject subject) {
    if (subject == null || !context.caller().isLimitedToPools()) {
      return !context.caller().isLimitedToPools();
    }
    return subject.kind() == ScheduleSubject.Kind.VM
        ? inventory.recorded().containsKey(subject.name())
        : context.caller().sees(subject.name().replaceFirst("/.*", ""));
  }

  private List<Finding> overdue() {
    return found.fold().stream()
        .filter(each -> each.urgent && OVERDUE.contains(each.code))
        .toList();
  }

  void timer() throws IOException {
    timer(UpkeepTimer.of(context.home()));
  }

  void timer(UpkeepTimer timer) throws IOException {
    List<Deferred> deferred = context.internals().ownJobs().deferred();
    boolean scheduled = inventory.promises().any();
    if (!scheduled && deferred.isEmpty()) {
      return;
    }
    UpkeepTimer.State state = timer.state();
    List<Deferred> waiting =
        switch (state) {
          case RUNNING -> List.of();
          case STOPPED -> deferred;
          case ABSENT -> DeferredWork.withoutCron(context, deferred);
        };
    String unit = SystemdUnit.UPKEEP_TIMER.unit();
    List<Finding> overdue = overdue();
    String effect =
        overdue.isEmpty()
            ? ""
            : "; work is overdue for "
                + Findings.some(overdue.stream().map(each -> each.subject).distinct().toList());
    if (!waiting.isEmpty()) {
      effect += "; nothing will process " + DeferredWork.describe(waiting);
    }
    boolean due = waiting.stream().anyMatch(Deferred::due);
    Fix upkeep =
        FixCommand.upkeep().to("Run upkeep now, and every 15 minutes from a timer or cron");
    UpkeepRecord last = UpkeepRecord.read(context).orElse(null);
    if (state == UpkeepTimer.State.STOPPED) {
      Finding finding =
          stopped(
                  unit + " is not running" + effect,
                  FixCommand.shell("systemctl enable --now " + unit).to("Start it"))
              .replacing(overdue)
              .urgentIf(scheduled || due);
      if (DeferredWork.hasJobs(waiting)) {
        finding.or(FixCommand.of(JobOperations.RUN_MANY, "job run").to("Run only the jobs"));
      }
    } else if (scheduled
        && last != null
        && !inventory.isRecent(last.time(), overdue.size() > 1 ? ScheduleChecks.DELAY : SILENCE)) {
      String silence =
          inventory.isFuture(last.time())
              ? "the last upkeep is dated in the future"
              : "upkeep has not run for more than "
                  + (inventory.isRecent(last.time(), SILENCE) ? "30 minutes" : "two hours");
      // A long interval may be intended.
      stopped(silence + effect, upkeep).replacing(overdue).urgentIf(!overdue.isEmpty() || due);
    } else if (!waiting.isEmpty()) {
      stopped(
              "no timer runs upkeep; nothing will process " + DeferredWork.describe(waiting),
              upkeep)
          .urgentIf(due);
    }
  }

  private Finding stopped(String message, Fix fix) {
    return found.add(FindingCode.UPKEEP_STOPPED, SubjectKind.SERVICE, "upkeep", message, fix);
  }
}
