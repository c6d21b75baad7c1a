// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.CloneVm;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.SnapshotVm;
import io.varve.api.vm.TakenVmSnapshot;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.api.vm.VmRevertPreview;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.text.Names;
import io.varve.engine.view.DiskPlacement;
import io.varve.ops.OperationContext;
import java.io.IOException;

/// The jobs of a VM that depend on where its disks are.
sealed interface VmJobs permits PoolJobs {
  static VmJobs of(String vm, OperationContext context) {
    DiskPlacement placement =
        Names.isValid(vm) ? context.internals().mirrors().placement(vm) : DiskPlacement.ADOPTED;
    return switch (placement) {
      case ADOPTED -> new PoolJobs(context);
      case MIRRORED -> new MirrorJobs(context);
      case DIRECT -> new DirectJobs(context);
    };
  }

  TakenVmSnapshot snapshot(SnapshotVm request, VmSnapshotSpec spec, SnapshotRemark remark)
      throws IOException;

  VmRevertPreview previewRevert(RevertVm request) throws IOException;

  RevertedVm revert(RevertVm request) throws IOException;

  /// Refuses a clone that the VM has no disks for.
  void requireClonable(CloneVm request);

  VmDeletionPreview previewDelete(DeleteVmSnapshot request) throws IOException;

  VmDeletion delete(DeleteVmSnapshot request) throws IOException;
}
