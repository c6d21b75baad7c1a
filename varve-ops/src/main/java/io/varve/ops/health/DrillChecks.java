// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.Operation;
import io.varve.api.recovery.DrillHost;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.SubjectKind;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.goal.FailedDrills;
import java.io.IOException;

/// Reports each source whose last drill has not passed.
record DrillChecks(OperationContext context, Findings found) {
  void run() throws IOException {
    if (!context.caller().isLimitedToPools()) {
      new FailedDrills(context.home()).all().forEach(this::report);
    }
  }

  private void report(FailedDrills.Entry drill) {
    boolean failed = drill.damaged() || !drill.failed().isEmpty();
    DrillHost request = drill.request();
    FixCommand repeat =
        command(RestoreOperations.DRILL, drill)
            .option("pool", request.pool())
            .list("except", request.except())
            .list("fromHost", request.fromHost())
            .option("libvirt", request.libvirt())
            .option("pattern", request.pattern())
            .option("timeout", request.timeout())
            .option("memory", request.memory());
    found
        .add(
            FindingCode.DRILL_FAILED,
            SubjectKind.DESTINATION,
            drill.source(),
            drill.text(),
            repeat.to(
                failed
                    ? "Remove the causes that the drill names, and repeat it"
                    : "Add guest agents, back the VMs up, and repeat the drill"))
        .or(
            command(RestoreOperations.ACCEPT, drill)
                .field("drill", "true")
                .word("--accept")
                .to("Accept this result"))
        .representing(drill.failed().stream().map(vm -> ScheduleSubject.vm(vm).argument()).toList())
        .urgentIf(failed);
  }

  private static FixCommand command(Operation<?, ?> operation, FailedDrills.Entry drill) {
    return FixCommand.of(operation, "vm restore")
        .operand("source", drill.source())
        .word("--all")
        .word("--drill");
  }
}
