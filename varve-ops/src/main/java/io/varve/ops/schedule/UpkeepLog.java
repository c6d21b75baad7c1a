// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.UpkeepEvent;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.Failure;
import io.varve.ops.hook.Notifier;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// Collects the events of one upkeep, and passes its failures to the home's hooks. Thread-safe.
final class UpkeepLog {
  private final OperationContext context;
  private final boolean dryRun;
  private final UpkeepAudit audit;
  private final List<UpkeepEvent> events = new ArrayList<>();
  private final List<Failure> unsent = new ArrayList<>();

  /// The events of earlier rounds. A long upkeep reports a lasting condition once.
  private Set<UpkeepEvent> earlier = Set.of();

  UpkeepLog(OperationContext context, boolean dryRun) {
    this.context = context;
    this.dryRun = dryRun;
    this.audit = new UpkeepAudit(context);
  }

  synchronized void nextRound() {
    earlier = new HashSet<>(events);
  }

  synchronized List<UpkeepEvent> events() {
    return List.copyOf(events);
  }

  /// Returns false if an earlier round has reported the same.
  synchronized boolean report(UpkeepEvent event) {
    if (event.kind() == UpkeepEvent.Kind.FAILED || event.kind() == UpkeepEvent.Kind.FULL) {
      notifyLater(event.subject(), event.text(), event.cure());
    }
    if (earlier.contains(event)) {
      return false;
    }
    events.add(event);
    context.event(ScheduleResults.of(event));
    return true;
  }

  /// Reports and audits an event.
  void scheduled(UpkeepEvent event) {
    if (report(event) && !dryRun) {
      audit.scheduled(event);
    }
  }

  void replicated(String to, UpkeepEvent event) {
    if (report(event)) {
      audit.replicated(to, event);
    }
  }

  synchronized void notifyLater(String subject, String text, String cure) {
    if (!dryRun) {
      unsent.add(new Failure(subject, text, cure));
    }
  }

  void sendNotifications() {
    List<Failure> failures;
    synchronized (this) {
      failures = List.copyOf(unsent);
      unsent.clear();
    }
    Notifier.send(context, failures).forEach(this::hookFailed);
  }

  /// Is not passed on to the hooks, and is reported once.
  synchronized void hookFailed(String text) {
    UpkeepEvent event =
        new UpkeepEvent(UpkeepEvent.Kind.FAILED, "hooks", List.of(), text, "", 0, List.of());
    if (!events.contains(event)) {
      events.add(event);
      context.event(ScheduleResults.of(event));
    }
  }

  void attempt(String subject, WorkQueue.Step step) throws IOException {
    try {
      step.run();
    } catch (CancelledException e) {
      throw e;
    } catch (VarveException e) {
      failed(subject, "", e);
    }
  }

  void failed(String subject, String prefix, VarveException cause) {
    UpkeepEvent event =
        new UpkeepEvent(
            UpkeepEvent.Kind.FAILED,
            subject,
            List.of(),
            prefix + cause.reason(),
            cause.cure(),
            0,
            List.of());
    scheduled(event);
  }

  synchronized boolean happened(UpkeepEvent.Kind kind) {
    return events.stream().anyMatch(event -> event.kind() == kind);
  }
}
