// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.OperationContext;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/// A VM whose states are snapshots of the mirrors of its images.
final class MirroredStorage extends InPlaceStorage {
  MirroredStorage(String vm, OperationContext context) {
    super(vm, context);
  }

  /// Without a destination, its mirrors are its backup.
  @Override
  public void backUpWithout(List<Destination> away, LocalSnapshot snapshot) throws IOException {
    if (away.isEmpty()) {
      snapshot.take();
    } else {
      super.backUpWithout(away, snapshot);
    }
  }

  /// A disk was excluded, or included again.
  @Override
  public Optional<VmView> ifDisksChanged() {
    VmView view = context.internals().rollbacks().inspect(vm);
    VmSnapshotView newest = view.snapshots().isEmpty() ? null : view.snapshots().getLast();
    return newest == null || (newest.excluded().isEmpty() && newest.detached().isEmpty())
        ? Optional.empty()
        : Optional.of(view);
  }

  @Override
  public void requireSendable(String to, boolean readFailed) {
    if (context.varve().vms().show(vm).snapshots().isEmpty()) {
      throw refusal("there is no snapshot to send to " + to, "Upkeep sends the first one.");
    }
  }

  /// If its domain is gone, it continues on its mirrors by default.
  @Override
  public boolean restoresImages(boolean toOriginal) {
    return toOriginal || context.varve().vms().show(vm).program() != null;
  }

  @Override
  public List<String> mirrors() {
    return context
        .internals()
        .vmDirectory()
        .find(vm)
        .map(VmDirectory.Listing::disks)
        .orElse(List.of());
  }

  @Override
  public boolean isAdoptedOnDemand() {
    return false;
  }

  @Override
  public String describeCovering(boolean one) {
    return "Mirror " + (one ? "it" : "them");
  }

  @Override
  public Optional<String> describeRemains() {
    return Optional.of("its mirrors stay; to delete only them: varve vm delete " + vm);
  }
}
