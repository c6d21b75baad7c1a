// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.engine.model.EventSubject;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.UpkeepEvent;
import io.varve.engine.model.VmView;
import io.varve.ops.OperationContext;
import io.varve.ops.RunLog;
import io.varve.ops.copy.DirectUpkeep;
import io.varve.ops.health.UpkeepFailure;
import io.varve.ops.hook.Failure;
import io.varve.ops.policy.OptionalQuiescing;
import io.varve.ops.sharing.SharedUpkeep;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Collectors;

/// Runs the schedule of one VM as a step of its protection.
final class DueSnapshot {
  static final String NONE_DUE = "none is due";

  private DueSnapshot() {}

  /// Returns the text of the step.
  ///
  /// @param pool one of the VM's
  static String take(OperationContext context, String name, String pool) {
    List<UpkeepEvent> events = new ArrayList<>();
    Consumer<UpkeepEvent> listener =
        event -> {
          events.add(event);
          context.run().event(event);
        };
    try (RunLog.Work _ = context.run().work(EventSubject.vm(name));
        DirectUpkeep backups = new DirectUpkeep(context)) {
      context
          .internals()
          .vmSchedules()
          .runFor(
              name,
              OptionalQuiescing.excusing(context, listener),
              SharedUpkeep.snapshotHooks(context, context::warn),
              backups.reportingTo(listener));
    }
    List<Failure> failures =
        events.stream()
            .filter(event ->
                event.kind() == UpkeepEvent.Kind.FAILED || event.kind() == UpkeepEvent.Kind.FULL)
            .map(event ->
                new Failure(
                    event.subject(),
                    Objects.requireNonNullElse(event.cause(), FailureCause.UNKNOWN),
                    event.text(),
                    event.cure()))
            .toList();
    if (!events.isEmpty()) {
      UpkeepFailure.replace(context, name, pool, failures);
    }
    for (Failure failure : failures) {
      // The plan names such a disk, and the remaining steps still protect the others.
      if (failure.cause().step() != FailureCause.Step.UNCOVERED_DISK) {
        throw ProtectionPlan.failure(failure.message(), failure.cure());
      }
    }
    Optional<VmView> changed = context.storage(name).ifDisksChanged();
    if (changed.isPresent()) {
      return DiskRemoval.takeSnapshot(context, changed.get(), "disks");
    }
    return events.isEmpty()
        ? NONE_DUE
        : events.stream()
            .map(event -> asClause(event.text()))
            .distinct()
            .collect(Collectors.joining("; "));
  }

  private static String asClause(String sentence) {
    return sentence
        .replaceFirst("[.]$", "")
        .replaceFirst("^It ", "it ")
        .replaceFirst("^The ", "the ");
  }
}
