// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.relocate;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.api.copy.FailedTransfer;
import io.varve.api.copy.ForgetReplicas;
import io.varve.api.copy.SendDisks;
import io.varve.engine.CancelledException;
import io.varve.engine.VarveException;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.copy.CopyHandlers;
import io.varve.ops.peer.Destinations;
import java.io.IOException;
import java.util.List;

/// The replicas that a VM has left on its backup drive when its mirrors moved away. They have all
/// snapshots, and need one transfer for the VM's definitions and settings.
///
/// @param pools those with replicas that have not had that transfer
record RemainingReplicas(OperationContext context, String vm, List<String> pools) {
  /// Also finds those of an interrupted command.
  static RemainingReplicas of(Relocation relocation, OperationContext context) {
    String vm = relocation.vm();
    if (vm == null || !relocation.done()) {
      return new RemainingReplicas(context, "", List.of());
    }
    List<String> disks =
        context
            .internals()
            .vmDirectory()
            .find(vm)
            .map(VmDirectory.Listing::disks)
            .orElse(List.of());
    // Status reports a pool that cannot be read.
    return new RemainingReplicas(
        context,
        vm,
        context.varve().copies().list((_, _) -> {}).stream()
            .filter(copy -> disks.contains(copy.disk()) && isIncomplete(copy, context))
            .map(CopyView::to)
            .distinct()
            .toList());
  }

  /// Only a move records the name of a replica before its first transfer.
  private static boolean isIncomplete(CopyView copy, OperationContext context) {
    return copy.last() == null
        && Destinations.parse(copy.to()).isLocalPool()
        && context
            .internals()
            .restores()
            .histories()
            .replicaName(copy.disk(), copy.to())
            .isPresent();
  }

  void complete() throws IOException {
    for (String pool : pools) {
      String subject = ScheduleSubject.vm(vm).argument();
      boolean followed = context.internals().vmDirectory().destinations(vm).contains(pool);
      List<FailedTransfer> failed;
      try {
        failed =
            CopyHandlers.send(
                    new SendDisks(subject, pool, followed, true, null, false, false), context)
                .failed();
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException e) {
        Problem problem = Problems.of(e);
        throw new ApiException(problem.withDetail(failure(pool, problem.detail())), e);
      }
      if (!failed.isEmpty()) {
        throw new ApiException(
            Problem.of(
                422,
                "vm-refused",
                failure(pool, failed.getFirst().reason()),
                failed.getFirst().cure()));
      }
      if (!followed) {
        CopyHandlers.forget(new ForgetReplicas(subject, pool), context);
      }
    }
  }

  private String failure(String pool, String reason) {
    return "VM '%s' has moved, but its replica in pool %s is incomplete until you repeat the command: %s"
        .formatted(vm, pool, reason);
  }
}
