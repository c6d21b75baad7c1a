// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.CancelledException;
import io.varve.engine.Schedules;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.UpkeepEvent.Kind;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;

/// Reports what upkeep does to a listener. For one thread.
final class UpkeepReporter {
  private final Consumer<UpkeepEvent> listener;
  private final Schedules.Hooks hooks;

  /// The origin of the events of the running step.
  private List<ScheduleSubject> schedules = List.of();

  private List<String> pools = List.of();

  private FailureCause.Step phase = FailureCause.Step.OTHER;

  UpkeepReporter(Consumer<UpkeepEvent> listener, Schedules.Hooks hooks) {
    this.listener = listener;
    this.hooks = hooks;
  }

  /// Sets the step that the failures of later attempts belong to.
  void enter(FailureCause.Step step) {
    phase = step;
  }

  /// Takes a snapshot between its hooks.
  void withHooks(EventSubject subject, Schedules.Target target, Runnable snapshot) {
    new HookRunner(
            hooks, text -> failed(subject, FailureCause.of(FailureCause.Step.HOOK), text, ""))
        .around(
            target,
            () -> {
              snapshot.run();
              return true;
            });
  }

  private void report(
      Kind kind,
      EventSubject subject,
      List<String> snapshots,
      String text,
      long freed,
      List<UUID> jobs) {
    listener.accept(
        new UpkeepEvent(kind, subject, snapshots, text, "", freed, jobs, schedules, pools));
  }

  private void report(
      Kind kind, EventSubject subject, FailureCause cause, String text, String cure) {
    listener.accept(
        new UpkeepEvent(
            kind, subject, List.of(), text, cure, 0, List.of(), schedules, pools, cause));
  }

  void add(Kind kind, EventSubject subject, List<String> snapshots, String text) {
    report(kind, subject, snapshots, text, 0, List.of());
  }

  /// @param outcomes of all disks that the snapshots were of
  void deleted(
      Kind kind,
      EventSubject subject,
      List<String> snapshots,
      String text,
      Collection<DeleteOutcome> outcomes) {
    long freed = outcomes.stream().mapToLong(DeleteOutcome::freedBytes).sum();
    List<UUID> jobs = outcomes.stream().flatMap(each -> each.jobs().stream()).toList();
    report(kind, subject, snapshots, text, freed, jobs);
  }

  /// A step of upkeep.
  interface Step {
    void run() throws IOException;
  }

  /// Runs a step and reports its failure. Returns true if it succeeded.
  ///
  /// @param consequence what did not happen if it fails
  boolean attempt(EventSubject subject, String consequence, Step step) {
    try {
      step.run();
      return true;
    } catch (IOException | RuntimeException e) {
      VarveException why = Problems.of(e);
      if (why instanceof CancelledException) {
        throw why;
      }
      failed(
          subject,
          FailureCause.of(phase, why.code()),
          consequence + ": " + why.reason(),
          why.cure());
      return false;
    }
  }

  /// Like [#attempt(EventSubject, String, Step)], for a step of these units' schedules.
  boolean attempt(List<ScheduleTarget> units, EventSubject subject, String consequence, Step step) {
    schedules = units.stream().map(unit -> unit.schedule().subject()).distinct().toList();
    pools =
        units.stream()
            .flatMap(unit -> unit.disks().stream())
            .map(disk -> disk.poolDir().row().name())
            .distinct()
            .toList();
    return attemptWithOrigin(subject, consequence, step);
  }

  /// Like [#attempt(EventSubject, String, Step)], for a step in one pool.
  boolean attempt(PoolDirectory poolDir, String consequence, Step step) {
    pools = List.of(poolDir.row().name());
    return attemptWithOrigin(EventSubject.of(poolDir.row().name()), consequence, step);
  }

  private boolean attemptWithOrigin(EventSubject subject, String consequence, Step step) {
    try {
      return attempt(subject, consequence, step);
    } finally {
      schedules = List.of();
      pools = List.of();
    }
  }

  void full(EventSubject subject, String text, String cure) {
    report(Kind.FULL, subject, FailureCause.of(FailureCause.Step.POOL_FULL), text, cure);
  }

  /// A failure in the current step that no exception reports.
  void failed(EventSubject subject, String code, String text, String cure) {
    failed(subject, FailureCause.of(phase, code), text, cure);
  }

  void failed(EventSubject subject, FailureCause cause, String text, String cure) {
    report(Kind.FAILED, subject, cause, text, cure);
  }
}
