// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.ApiException;
import io.varve.api.Problem;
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
import io.varve.api.vm.VmSnapshot;
import io.varve.engine.Copies;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Destination;
import io.varve.ops.BitmapWarnings;
import io.varve.ops.ByteSize;
import io.varve.ops.OperationContext;
import io.varve.ops.StorageDriver;
import io.varve.ops.failover.VmMoves;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The operations on states that are snapshots in a pool. A VM with direct backups may have those
/// too, from its time with mirrors, or once a request has adopted it.
abstract sealed class PoolStorage implements StorageDriver permits AdoptedStorage, InPlaceStorage {
  final String vm;
  final OperationContext context;

  PoolStorage(String vm, OperationContext context) {
    this.vm = vm;
    this.context = context;
  }

  @Override
  public TakenVmSnapshot snapshot(SnapshotVm request, VmSnapshotSpec spec, SnapshotRemark remark)
      throws IOException {
    DomainAdoptions adoptions =
        DomainAdoptions.plan(List.of(request.vm()), request.adopt(), request.exclude(), context);
    adoptions.requireFreeSnapshot(request.name());
    adoptions.requireComplete();
    String name = adoptions.vms().getFirst();
    VmSnapshotOutcome taken =
        adoptions.runBefore(() -> {
          VmMoves.fetch(context, name, false);
          return context.varve().vms().snapshot(name, request.name(), spec, Set.of(), remark);
        });
    return VmSnapshotResults.of(taken, spec, remark, adoptions.of(name), context);
  }

  @Override
  public void backUpWithout(List<Destination> away, LocalSnapshot snapshot) throws IOException {
    snapshot.take();
    throw away.isEmpty()
        ? refusal(
            "it got only a snapshot on this host, because it has no destination",
            "Add one: varve vm protect --all --to repo::NAME")
        : refusal(
            "it got only a snapshot on this host, because none of its destinations is connected",
            "Connect and mount a drive.");
  }

  @Override
  public Optional<VmView> ifDisksChanged() {
    return Optional.empty();
  }

  @Override
  public Optional<State> newest(@Nullable VmSnapshot snapshot, @Nullable String destination) {
    return Optional.ofNullable(snapshot)
        .map(it -> new State(it.name(), it.created(), it.reached()));
  }

  @Override
  public Optional<Destination> repositoryOf(String snapshot) throws IOException {
    return Optional.empty();
  }

  @Override
  public boolean survivesAdoption(String snapshot) throws IOException {
    return false;
  }

  @Override
  public Verifications.Spec withSource(Verifications.Spec test) {
    return test;
  }

  @Override
  public Copies.Snapshotting firstTransfer() {
    return Copies.Snapshotting.NEVER;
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

  @Override
  public @Nullable Keep retentionOfBackups(Schedule schedule) {
    return schedule.history().destKeep();
  }

  @Override
  public List<String> pools() {
    return context.internals().poolsOfVm(vm);
  }

  @Override
  public List<String> mirrors() {
    return List.of();
  }

  @Override
  public boolean isAdoptedOnDemand() {
    return true;
  }

  @Override
  public void adopted() throws IOException {
    // Its schedule already is one of snapshots.
  }

  @Override
  public String describeUncovered(String disks, boolean one) {
    return "its snapshots and their copies lack the %s, which %s in no pool"
        .formatted(disks, one ? "is" : "are");
  }

  @Override
  public String describeSent(long bytes) {
    return "; %s sent".formatted(ByteSize.human(bytes));
  }

  static ApiException refusal(String reason, String cure) {
    return new ApiException(Problem.of(422, "vm-refused", reason, cure));
  }
}
