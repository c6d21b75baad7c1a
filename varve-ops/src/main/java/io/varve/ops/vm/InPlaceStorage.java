// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.VmRevertPreview;
import io.varve.ops.OperationContext;
import java.io.IOException;

/// A VM whose disks stay in place, so that a revert writes to its images.
abstract sealed class InPlaceStorage extends PoolStorage permits MirroredStorage, DirectStorage {
  InPlaceStorage(String vm, OperationContext context) {
    super(vm, context);
  }

  @Override
  public VmRevertPreview previewRevert(RevertVm request) throws IOException {
    return restoresImages(request.toOriginal())
        ? new OriginalRevert(request, context).preview()
        : super.previewRevert(request);
  }

  @Override
  public RevertedVm revert(RevertVm request) throws IOException {
    return restoresImages(request.toOriginal())
        ? new OriginalRevert(request, context).run()
        : super.revert(request);
  }
}
