// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.engine.model.FailureCause;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.hook.Failure;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;

/// Makes the status fail for the VMs that a command has failed to protect or to back up. The next
/// run of that command, or the next upkeep, replaces its result.
public final class CommandFailures {
  public static final FailureCause PROTECT = FailureCause.of(FailureCause.Step.OTHER, "vm-protect");
  public static final FailureCause BACKUP = FailureCause.of(FailureCause.Step.OTHER, "backup-now");

  private CommandFailures() {}

  /// A VM that another finding already reports gets no second one.
  ///
  /// @param vms all that the command has covered
  /// @param failures each has `command` as its cause, and a VM as its subject
  public static void record(
      OperationContext context, FailureCause command, List<String> vms, List<Failure> failures) {
    Predicate<Failure> outdated =
        old -> old.cause().equals(command) && vms.contains(old.subject().name());
    UpkeepFailure.replace(context, outdated, null, List.of());
    if (!failures.isEmpty()) {
      Set<String> reported = new HashSet<>();
      for (Finding each : Checks.run(context).fold()) {
        if (each.urgent) {
          reported.addAll(each.subjects());
          reported.add(ScheduleSubject.vm(each.subject).argument());
        }
      }
      UpkeepFailure.replace(
          context,
          outdated,
          null,
          failures.stream()
              .filter(
                  each -> !reported.contains(ScheduleSubject.vm(each.subject().name()).argument()))
              .toList());
    }
  }
}
