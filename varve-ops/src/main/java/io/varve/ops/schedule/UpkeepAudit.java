// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.Problem;
import io.varve.api.backup.BackupOperations;
import io.varve.api.copy.CopyOperations;
import io.varve.api.schedule.ScheduleOperations;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.UpkeepEvent;
import io.varve.ops.CopyKind;
import io.varve.ops.OperationContext;
import java.util.List;
import java.util.stream.Collectors;

/// Records what upkeep did in the audit log, with the schedule as the actor.
record UpkeepAudit(OperationContext context) {
  void scheduled(UpkeepEvent event) {
    boolean vm = event.subject().isVm();
    String delete = vm ? "deleteVmSnapshot" : "deleteSnapshot";
    String actor =
        event.schedules().isEmpty()
            ? "upkeep"
            : event.schedules().stream()
                .map(ScheduleSubject::argument)
                .collect(Collectors.joining(", ", "schedule ", ""));
    switch (event.kind()) {
      case TAKEN, FULL -> write(actor, vm ? "snapshotVm" : "createSnapshot", event);
      case DELETED -> write(actor, delete, event);
      case EXPIRED -> write("expiry", delete, event);
      case FAILED -> write(actor, ScheduleOperations.UPKEEP.id(), event);
      case UNCHANGED, COPIED, NOTE -> {}
    }
  }

  void replicated(String to, UpkeepEvent event) {
    switch (event.kind()) {
      case COPIED, FAILED ->
          write(
              CopyKind.at(to).process() + " to " + to,
              CopyKind.at(to) == CopyKind.BACKUP
                  ? BackupOperations.CREATE.id()
                  : CopyOperations.SEND.id(),
              event);
      default -> {}
    }
  }

  /// One record for each snapshot, or one for the subject if the event names none.
  private void write(String actor, String operation, UpkeepEvent event) {
    Problem problem =
        switch (event.kind()) {
          case FULL -> Problem.of(507, "no-space", event.text(), event.cure());
          case FAILED -> Problem.of(422, "upkeep-failed", event.text(), event.cure());
          default -> null;
        };
    String subject = event.subject().isVm() ? event.subject().name() : event.subject().toString();
    List<String> subjects =
        event.snapshots().isEmpty()
            ? List.of(subject)
            : event.snapshots().stream().map(snapshot -> subject + "@" + snapshot).toList();
    subjects.forEach(
        each -> context.auditScheduled(actor, operation, each, event.pools(), problem));
  }
}
