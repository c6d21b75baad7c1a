// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.vm;

import io.varve.api.disk.DiskDeletionPreview;
import io.varve.api.vm.DeleteVm;
import io.varve.api.vm.DeleteVmSnapshot;
import io.varve.api.vm.ExcludedDisk;
import io.varve.api.vm.VmDeletion;
import io.varve.api.vm.VmDeletionPreview;
import io.varve.engine.DiskAddress;
import io.varve.engine.Vms;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.view.VmTrash;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.disk.Deletions;
import io.varve.ops.failover.ClusterVms;
import io.varve.ops.hook.HookCoverage;
import io.varve.ops.machine.VmResults;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// One delete of a VM or of one of its snapshots, or its preview.
///
/// @param snapshot null for the whole VM
/// @param grace null for the pools' settings
record VmDeleting(
    OperationContext context,
    String vm,
    @Nullable String snapshot,
    @Nullable Duration grace,
    boolean background,
    boolean undefine,
    boolean force) {

  VmDeleting {
    Deletions.refusePatterns(vm, snapshot);
  }

  static VmDeleting of(DeleteVm request, OperationContext context) {
    return new VmDeleting(
        context,
        request.vm(),
        null,
        Deletions.grace(request.grace()),
        request.background(),
        request.undefine(),
        request.force());
  }

  static VmDeleting of(DeleteVmSnapshot request, OperationContext context) {
    return new VmDeleting(
        context,
        request.vm(),
        request.snapshot(),
        Deletions.grace(request.grace()),
        request.background(),
        false,
        false);
  }

  VmDeletionPreview preview() {
    Vms vms = context.varve().vms();
    Map<DiskAddress, DeletePreview> previews =
        snapshot == null
            ? context.internals().vmTrash().preview(vm, spec())
            : vms.previewDelete(vm, snapshot);
    List<DiskDeletionPreview> disks = new ArrayList<>();
    previews.forEach((disk, each) ->
        disks.add(new DiskDeletionPreview(Deletions.preview(each), disk.toString(), List.of())));
    List<String> pools = disks.stream().map(disk -> Addresses.pool(disk.disk())).toList();
    VmView view = context.internals().rollbacks().inspect(vm);
    VmTrash.Plan plan = snapshot == null ? context.internals().vmTrash().plan(vm, spec()) : null;
    Duration recoverable = plan == null ? Duration.ZERO : plan.recoverableFor();
    warnIfFinal(plan);
    return new VmDeletionPreview(
        vm,
        snapshot,
        disks,
        withRemains(kept(view, previews.keySet()), plan),
        snapshots(view).mapToLong(VmSnapshotView::memoryBytes).sum(),
        recoverable.isZero()
            && (snapshot == null
                || snapshots(view).noneMatch(each -> each.kind() == SnapshotKind.COMPUTE))
            && context.internals().poolsWithoutSpace().stream()
                .filter(pool -> pools.contains(pool.name()) && pool.kind() == PoolKind.VIRTUAL)
                .anyMatch(pool -> Objects.requireNonNullElse(grace, pool.undeleteFor()).isZero()),
        protection(previews.keySet()),
        isMirrored() ? Boolean.TRUE : null,
        plan != null && plan.undefines(),
        recoverable.toSeconds(),
        List.of());
  }

  VmDeletion run() {
    Vms vms = context.varve().vms();
    VmView before = VmHandlers.audited(vms.show(vm), context);
    boolean mirrored = isMirrored();
    List<String> ended =
        protection(VmResults.disksInPools(before).stream().map(DiskAddress::parse).toList());
    VmTrash.Plan plan = null;
    Map<DiskAddress, DeleteOutcome> outcomes;
    if (snapshot == null) {
      if (force && !mirrored && VmResults.isActive(before)) {
        // Refusals come first. Then a cluster must not start it again.
        context.internals().vmTrash().preview(vm, spec());
        ClusterVms.recordPower(context, vm, false);
      }
      VmTrash.Result result = context.internals().vmTrash().delete(vm, spec());
      plan = result.plan();
      outcomes = result.disks();
      warnIfFinal(plan);
    } else {
      outcomes = vms.delete(vm, snapshot, grace);
    }
    if (snapshot == null) {
      new HookCoverage(context).warnOfUnmatched();
    }
    List<Deletions.Deleted> deleted = new ArrayList<>();
    outcomes.forEach((disk, outcome) ->
        deleted.add(
            new Deletions.Deleted(
                List.of(disk + (snapshot == null ? "" : "@" + snapshot)), outcome)));
    boolean stillDefined =
        plan != null && plan.domainStays() && VmAddresses.isLibvirt(before.address());
    return new VmDeletion(
        vm,
        snapshot,
        Deletions.finish(
            context, deleted, background, snapshot == null ? List.of() : outcomes.keySet()),
        withRemains(kept(before, outcomes.keySet()), plan),
        stillDefined
            ? VmAddresses.virsh(
                before.address(), "undefine --snapshots-metadata --managed-save --nvram")
            : null,
        ended,
        mirrored ? Boolean.TRUE : null,
        plan != null && plan.undefines(),
        plan == null || plan.recoverableFor().isZero()
            ? null
            : context.internals().vmTrash().find(vm).map(VmTrash.Deleted::until).orElse(null),
        List.of());
  }

  private VmDeleteSpec spec() {
    return new VmDeleteSpec(grace, undefine, force);
  }

  private void warnIfFinal(VmTrash.@Nullable Plan plan) {
    if (plan != null && plan.obstacle() != null) {
      context.warn("VM '%s' cannot be kept for a recovery: %s".formatted(vm, plan.obstacle()));
    }
  }

  /// Adds what stays of a whole VM besides its disks outside the pools.
  private static List<ExcludedDisk> withRemains(
      List<ExcludedDisk> kept, VmTrash.@Nullable Plan plan) {
    if (plan == null) {
      return kept;
    }
    List<String> remains = new ArrayList<>();
    plan.formerDisks().forEach(disk -> remains.add(disk + ", which has left the VM"));
    plan.files().forEach(file -> remains.add("the firmware state " + file));
    if (!plan.clones().isEmpty()) {
      remains.add("the data that its clones share: " + String.join(", ", plan.clones()));
    }
    return Stream.concat(
            kept.stream()
                .filter(
                    disk -> plan.lostDevices().stream().noneMatch(it -> it.equals(disk.device()))),
            remains.stream().map(each -> new ExcludedDisk(null, each, true)))
        .toList();
  }

  private boolean isMirrored() {
    return context.internals().mirrors().settings(vm).isPresent();
  }

  private List<String> protection(Collection<DiskAddress> disks) {
    return snapshot == null
        ? context.internals().vmDirectory().protection(vm, List.copyOf(disks))
        : List.of();
  }

  private Stream<VmSnapshotView> snapshots(VmView view) {
    return view.snapshots().stream()
        .filter(each -> snapshot == null || each.name().equals(snapshot));
  }

  /// The parts of the VM, or of its snapshot, that the delete leaves.
  private List<ExcludedDisk> kept(VmView view, Set<DiskAddress> deleted) {
    if (snapshot == null) {
      return VmResults.excluded(view.excluded());
    }
    return snapshots(view)
        .flatMap(each -> each.detached().stream())
        .filter(disk -> deleted.stream().noneMatch(each -> each.toString().equals(disk)))
        .map(disk ->
            new ExcludedDisk(
                null, disk + "@" + snapshot + ", which was deleted or is not available", true))
        .toList();
  }
}
