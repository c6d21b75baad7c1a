// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.vm.RevertVm;
import io.varve.api.vm.RevertedVm;
import io.varve.api.vm.VmRevertPreview;
import io.varve.ops.OperationContext;
import io.varve.ops.recovery.Replacement;
import java.io.IOException;

/// The jobs of a VM whose disks stay in place, so that a revert writes to its images.
sealed class MirrorJobs extends PoolJobs permits DirectJobs {
  MirrorJobs(OperationContext context) {
    super(context);
  }

  @Override
  public VmRevertPreview previewRevert(RevertVm request) throws IOException {
    return writesImages(request)
        ? new OriginalRevert(request, context).preview()
        : super.previewRevert(request);
  }

  @Override
  public RevertedVm revert(RevertVm request) throws IOException {
    return writesImages(request)
        ? new OriginalRevert(request, context).run()
        : super.revert(request);
  }

  private boolean writesImages(RevertVm request) {
    return request.toOriginal() || Replacement.writesImages(request.vm(), context);
  }
}
