// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.relocate;

import io.varve.api.relocate.IntakeReport;
import io.varve.api.relocate.IntakeSnapshot;
import io.varve.api.relocate.RelocateOperations;
import io.varve.api.relocate.TakeInVm;
import io.varve.engine.view.VmIntakes;
import io.varve.engine.view.VmIntakes.Mode;
import io.varve.ops.OperationContext;
import java.util.List;

/// The handler of [RelocateOperations#TAKE_IN].
final class IntakeHandler {
  private IntakeHandler() {}

  static IntakeReport takeIn(TakeInVm request, OperationContext context) {
    String vm = request.vm();
    List<String> pools = context.internals().poolsOfVm(vm);
    pools.forEach(context::concerns);
    Mode mode =
        request.dryRun() ? Mode.DRY_RUN : request.allowLoss() ? Mode.ALLOW_LOSS : Mode.LOSSLESS;
    VmIntakes.Result result = context.internals().intakes().takeIn(vm, mode);
    if (!request.dryRun()) {
      result
          .snapshots()
          .forEach(each ->
              context.auditScheduled(
                  "take-in", RelocateOperations.TAKE_IN.id(), vm + "@" + each.name(), pools, null));
    }
    return new IntakeReport(
        vm,
        !request.dryRun(),
        result.changes(),
        result.snapshots().stream()
            .map(each ->
                new IntakeSnapshot(
                    each.source().isEmpty() ? null : each.source(),
                    each.name(),
                    each.taken(),
                    each.memory(),
                    each.disks()))
            .toList(),
        result.losses(),
        result.notes());
  }
}
