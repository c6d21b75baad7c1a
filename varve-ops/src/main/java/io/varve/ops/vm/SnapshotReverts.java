// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.snapshot.RevertDisk;
import io.varve.api.snapshot.RevertPreview;
import io.varve.api.snapshot.RevertedDisk;
import io.varve.api.vm.DefinitionChange;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.VmRevertPreview;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskView;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.disk.DiskResults;
import io.varve.ops.snapshot.DiskReverts;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/// `snapshot revert`: reverts a VM if the request names its snapshot, and otherwise a disk.
final class SnapshotReverts {
  private SnapshotReverts() {}

  /// The first disk of the VM's snapshot. Empty also for a snapshot of a VM's only disk that has no
  /// record, and so nothing more to revert.
  private static Optional<DiskAddress> firstOfVm(RevertDisk request, OperationContext context) {
    List<DiskAddress> members =
        context
            .internals()
            .snapshotEdits()
            .members(Addresses.of(request.pool(), request.disk(), request.snapshot()));
    return members.stream()
        .findFirst()
        .filter(first -> members.size() > 1 || context.varve().vms().stateOf(first).isPresent())
        .map(DiskAddress::diskOnly);
  }

  private static RevertVm ofVm(RevertDisk request) {
    return RevertVm.of(request.disk(), request.snapshot())
        .keepAs(request.keepAs())
        .discard(request.discard())
        .background(request.background())
        .build();
  }

  /// The results of a disk's revert have no field for these.
  private static void warnOf(
      String what, List<DefinitionChange> changes, OperationContext context) {
    changes.forEach(each -> context.warn("%s: %s: %s".formatted(what, each.item(), each.detail())));
  }

  static RevertPreview preview(RevertDisk request, OperationContext context) throws IOException {
    DiskAddress first = firstOfVm(request, context).orElse(null);
    if (first == null) {
      return DiskReverts.preview(request, context);
    }
    VmRevertPreview preview = VmHandlers.previewRevert(ofVm(request), context);
    if (preview.refusal() != null) {
      throw new ApiException(preview.refusal());
    }
    warnOf("the definition would change", preview.definitionChanges(), context);
    return new RevertPreview(
        preview.vm(),
        preview.snapshot(),
        preview.needsConfirmation(),
        context.varve().disks().show(first).parent(),
        null,
        preview.recoverableSeconds(),
        preview.undoProblem(),
        List.of());
  }

  static RevertedDisk revert(RevertDisk request, OperationContext context) throws IOException {
    DiskAddress first = firstOfVm(request, context).orElse(null);
    if (first == null) {
      return DiskReverts.revert(request, context);
    }
    RevertedVm reverted = VmHandlers.revert(ofVm(request), context);
    Optional.ofNullable(reverted.vm().problem()).ifPresent(context::warn);
    warnOf("the definition has changed", reverted.definitionChanges(), context);
    DiskView disk = context.varve().disks().show(first);
    return new RevertedDisk(
        DiskResults.disk(disk),
        reverted.jobs(),
        reverted.jobResults(),
        reverted.recoverable(),
        reverted.undoSnapshot(),
        null,
        reverted.durationMicros(),
        reverted.vm().name());
  }
}
