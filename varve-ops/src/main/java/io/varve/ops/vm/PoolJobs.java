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
import io.varve.api.vm.VmRevertEffect;
import io.varve.api.vm.VmRevertPreview;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.OperationContext;
import io.varve.ops.failover.VmMoves;
import java.io.IOException;
import java.util.List;
import java.util.Set;

/// The jobs of a VM whose states are snapshots of its own disks.
sealed class PoolJobs implements VmJobs permits MirrorJobs {
  final OperationContext context;

  PoolJobs(OperationContext context) {
    this.context = context;
  }

  @Override
  public TakenVmSnapshot snapshot(SnapshotVm request, VmSnapshotSpec spec, SnapshotRemark remark)
      throws IOException {
    DomainAdoptions adoptions =
        DomainAdoptions.plan(List.of(request.vm()), request.adopt(), request.exclude(), context);
    adoptions.requireFreeSnapshot(request.name());
    adoptions.requireComplete();
    String vm = adoptions.vms().getFirst();
    VmSnapshotOutcome taken =
        adoptions.runBefore(() -> {
          VmMoves.fetch(context, vm, false);
          return context.varve().vms().snapshot(vm, request.name(), spec, Set.of(), remark);
        });
    return VmSnapshotResults.of(taken, spec, remark, adoptions.of(vm), context);
  }

  @Override
  public VmRevertPreview previewRevert(RevertVm request) throws IOException {
    VmMoves.requireReachable(context, request.vm());
    VmReverts revert = new VmReverts(request, context);
    VmRevertPreview preview = revert.preview();
    if (preview.effect() != VmRevertEffect.REFUSED) {
      revert.bitmaps().report(context);
    }
    return preview;
  }

  @Override
  public RevertedVm revert(RevertVm request) throws IOException {
    VmMoves.fetch(context, request.vm(), false);
    VmReverts revert = new VmReverts(request, context).withSnapshot();
    BitmapWarnings bitmaps = revert.bitmaps();
    RevertedVm reverted = revert.run();
    bitmaps.report(context);
    return reverted;
  }

  @Override
  public void requireClonable(CloneVm request) {
    // The clone itself checks the disks.
  }

  @Override
  public VmDeletionPreview previewDelete(DeleteVmSnapshot request) throws IOException {
    return VmDeleting.of(request, context).preview();
  }

  @Override
  public VmDeletion delete(DeleteVmSnapshot request) throws IOException {
    return VmDeleting.of(request, context).run();
  }
}
