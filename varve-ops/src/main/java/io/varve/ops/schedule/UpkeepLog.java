// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.Problem;
import io.varve.api.system.AttentionItem;
import io.varve.api.system.FindingCode;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.health.Checks;
import io.varve.ops.health.Findings;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.FindingHooks;
import io.varve.ops.hook.NightReports;
import io.varve.ops.hook.Notifier;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Collects the events of one upkeep, and passes its findings to the home's hooks. Thread-safe.
final class UpkeepLog {
  private final OperationContext context;
  private final boolean dryRun;
  private final UpkeepAudit audit;
  private final List<UpkeepEvent> events = new ArrayList<>();
  private final Set<Failure> failures = new LinkedHashSet<>();

  private final AbsentDrives drives;

  /// Each is reported by one event.
  private final Set<AbsentDrives.Absent> absent = new HashSet<>();

  /// The further failures of those, which only the audit log gets.
  private final Set<UpkeepEvent> folded = new HashSet<>();

  private boolean unsent;

  /// When the schedules were last run.
  private volatile Instant checked;

  /// The events of earlier rounds. A long upkeep reports a lasting condition once.
  private Set<UpkeepEvent> earlier = Set.of();

  UpkeepLog(OperationContext context, boolean dryRun) {
    this.context = context;
    this.dryRun = dryRun;
    this.checked = context.clock().instant();
    this.audit = new UpkeepAudit(context);
    this.drives = new AbsentDrives(context);
    context.run().leaveFailuresToEvents();
  }

  void runningSchedules() {
    checked = context.clock().instant();
  }

  synchronized void nextRound() {
    earlier = new HashSet<>(events);
    drives.nextRound();
  }

  synchronized List<UpkeepEvent> events() {
    return List.copyOf(events);
  }

  /// Returns false if an earlier round has reported the same, or if its destination may be away.
  boolean report(UpkeepEvent event) {
    boolean reported = collect(event);
    // Replication reports on each upkeep that nothing has changed.
    if (reported && event.kind() != UpkeepEvent.Kind.UNCHANGED) {
      context.run().event(event);
    }
    return reported;
  }

  private synchronized boolean collect(UpkeepEvent event) {
    if (event.kind() == UpkeepEvent.Kind.FAILED || event.kind() == UpkeepEvent.Kind.FULL) {
      FailureCause cause = Objects.requireNonNullElse(event.cause(), FailureCause.UNKNOWN);
      AbsentDrives.Absent drive = lookUp(() -> drives.explain(event.subject(), cause));
      if (drive != null && excuse(drive)) {
        return false;
      }
      // The snapshot of a group has the first of its VMs as its subject.
      List<String> vms =
          event.schedules().stream()
              .filter(each -> each.kind() == ScheduleSubject.Kind.VM)
              .map(ScheduleSubject::argument)
              .toList();
      notifyLater(new Failure(event.subject(), event.text(), event.cure(), null, vms, cause));
      if (drive != null && !absent.add(drive)) {
        return folded.add(event);
      }
    }
    if (earlier.contains(event)) {
      return false;
    }
    add(event);
    return true;
  }

  private void add(UpkeepEvent event) {
    events.add(event);
    context.event(ScheduleResults.of(event));
  }

  /// True for a pool or a repository that is away within its time. Its work waits for its return.
  synchronized boolean skipsAbsent(@Nullable String subject) {
    AbsentDrives.Absent drive = subject == null ? null : lookUp(() -> drives.named(subject));
    return drive != null && excuse(drive);
  }

  private boolean excuse(AbsentDrives.Absent drive) {
    UpkeepEvent note = drive.excuse();
    if (note != null && absent.add(drive)) {
      add(note);
    }
    return note != null;
  }

  private AbsentDrives.@Nullable Absent lookUp(Supplier<Optional<AbsentDrives.Absent>> query) {
    try {
      return query.get().orElse(null);
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      context.warn("cannot tell whether a destination is away: " + e.reason());
      return null;
    }
  }

  /// Reports and audits an event.
  void scheduled(UpkeepEvent event) {
    if (event.kind() == UpkeepEvent.Kind.UNCHANGED) {
      context.run().event(event);
    }
    if (report(event) && !dryRun) {
      audit.scheduled(event);
    }
  }

  void replicated(String to, UpkeepEvent event) {
    if (report(event)) {
      audit.replicated(to, event);
    }
  }

  synchronized void notifyLater(Failure failure) {
    unsent |= failures.add(failure);
  }

  synchronized boolean hasNewFailures() {
    return unsent;
  }

  /// Runs the checks, and sends their findings to the hooks.
  ///
  /// @param pool null for all
  /// @param complete false if steps that may fail have yet to run
  List<AttentionItem> check(@Nullable String pool, boolean complete) {
    if (dryRun) {
      return List.of();
    }
    List<Failure> known = failures();
    Findings found = Checks.afterUpkeep(context, pool, known);
    List<Failure> urgent = found.failures();
    Findings first = found;
    FindingHooks.update(
            context, urgent, (each, relevant) -> !complete || first.mayPersist(each, relevant))
        .forEach(this::hookFailed);
    boolean retried =
        urgent.stream().anyMatch(each -> each.code() == FindingCode.ALERT_UNDELIVERED);
    if (retried && failures().equals(known)) {
      found = Checks.afterUpkeep(context, pool, known);
      urgent = found.failures();
    }
    if (complete && !context.caller().isLimitedToPools()) {
      new NightReports(context, checked, found.items()).sendIfDue().forEach(this::hookFailed);
    }
    if (complete && pool == null && urgent.isEmpty() && failures().isEmpty()) {
      FindingHooks.upkeepOk(context).forEach(this::hookFailed);
    }
    // Only the status can report that a notification was not delivered.
    Findings latest =
        failures().equals(known) ? found : Checks.afterUpkeep(context, pool, failures());
    return pool == null ? latest.items() : latest.items(List.of(pool));
  }

  /// For an upkeep that could not finish, in which the checks may fail too.
  void aborted(@Nullable String pool, Exception cause) {
    Problem problem = Problems.of(cause);
    notifyLater(
        new Failure(
            EventSubject.of("upkeep"),
            FailureCause.of(Step.OTHER, problem.code()),
            problem.detail(),
            Objects.requireNonNullElse(problem.cure(), "")));
    try {
      check(pool, false);
    } catch (RuntimeException e) {
      cause.addSuppressed(e);
      Notifier.send(context, failures()).forEach(this::hookFailed);
    }
  }

  private synchronized List<Failure> failures() {
    unsent = false;
    return List.copyOf(failures);
  }

  /// Is reported once.
  synchronized void hookFailed(String text) {
    FailureCause cause = FailureCause.of(Step.HOOK);
    notifyLater(new Failure(EventSubject.of("hooks"), cause, text, ""));
    UpkeepEvent event = UpkeepEvent.failed(EventSubject.of("hooks"), cause, text, "");
    if (!events.contains(event)) {
      events.add(event);
      context.run().event(event);
      context.event(ScheduleResults.of(event));
    }
  }

  void attempt(EventSubject subject, WorkQueue.Step step) throws IOException {
    try {
      step.run();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      failed(subject, FailureCause.of(Step.OTHER, e.code()), "", e);
    }
  }

  void failed(EventSubject subject, FailureCause cause, String prefix, VarveException why) {
    scheduled(UpkeepEvent.failed(subject, cause, prefix + why.reason(), why.cure()));
  }

  synchronized boolean happened(UpkeepEvent.Kind kind) {
    return events.stream().anyMatch(event -> event.kind() == kind);
  }
}
