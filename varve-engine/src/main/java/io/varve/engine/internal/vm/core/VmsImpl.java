// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskMoment;
import io.varve.engine.Vms;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.access.machine.VmRegistration;
import io.varve.engine.internal.disk.snapshot.DiskMoments;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.internal.vm.mirror.MirrorSources;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.VmCloneOutcome;
import io.varve.engine.model.VmDeleteSpec;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmLayerCount;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.text.Names;
import io.varve.engine.view.Undo;
import io.varve.engine.view.VmTemplates;
import io.varve.engine.vm.VmRollbacks;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Implements [Vms].
public record VmsImpl(
    Context context,
    VmConnector connector,
    VmDisks disks,
    VmViews views,
    VmSnapshotter snapshotter,
    VmRollbacksImpl rollbacks,
    VmRevert vmRevert,
    VmClones clones,
    VmDeletes deletes,
    VmSnapshots snapshots,
    DiskMoments moments,
    VmProtection protection)
    implements Vms {

  @Override
  public VmView add(String name, String address) {
    Names.check("VM", name);
    return Problems.guard(() -> {
      VmConnector.requireAddress(address);
      RegisteredVm added = new RegisteredVm(name, address);
      new MirrorSources(context, connector).requireNoMirrors(added);
      new VmRegistration(context, connector).add(added);
      disks.settle(name);
      disks.updateAddress(name);
      VmView view = view(connector.catalog().require(name));
      if (view.status() == VmStatus.UNREACHABLE
          && view.disks().isEmpty()
          && catalog().publisher().joinByName(name)) {
        protection.resume(name);
        return view(connector.catalog().require(name));
      }

      // An unrecognized file may belong to an unfinished operation, or to an unavailable pool.
      List<VmDiskView> outside = new ArrayList<>();
      List<String> inPools = new ArrayList<>();
      for (VmDiskView disk : view.disks()) {
        Optional.ofNullable(addressOf(disk, view))
            .ifPresentOrElse(inPools::add, () -> outside.add(disk));
      }
      catalog().publisher().joinByDisks(name, inPools);
      boolean answered = view.program() != null;
      if (answered
          && outside.stream().noneMatch(disk -> disks.isLayer(disk.file()))
          && (outside.isEmpty() || catalog().unavailable(name) == null)) {
        connector.catalog().recordDisks(name, inPools);
        snapshots.writeRecords(name, disks.recordedDisks(catalog().require(name)));
      }
      protection.resume(name);
      return view;
    });
  }

  /// Also recognizes a disk whose active layer is being replaced. Nothing else would record it
  /// before the first operation on the VM.
  private @Nullable String addressOf(VmDiskView disk, VmView vm) throws IOException {
    boolean written =
        vm.excluded().stream()
            .anyMatch(each -> each.writable() && each.device().equals(disk.device()));
    boolean running = vm.status() == VmStatus.RUNNING || vm.status() == VmStatus.PAUSED;
    ResolvedDisk found =
        running && written && disks.isLayer(disk.file())
            ? new OwnFiles(context).diskOfLayer(disk.file())
            : null;
    return found == null ? disk.disk() : found.address();
  }

  private VmCatalog catalog() {
    return connector.catalog();
  }

  @Override
  public void recover() {
    Problems.guard(() -> {
      GroupPause.releaseAbandoned(context);
      disks.settleAll();
      return EngineCall.withCachedRows(() -> {
        catalog().publisher().converge(null);
        return true;
      });
    });
  }

  @Override
  public void remove(String name) {
    Problems.guard(() -> {
      connector.catalog().requireListed(name);
      if (context.rows().isRestricted()) {
        catalog().requirePools(name);
      }
      rollbacks.groups().leave(name);
      disks.requireFinished(name);
      RegisteredVm entry = catalog().requireListed(name);
      if (entry.mirrors() != null && entry.mirrors().bitmaps()) {
        MirrorRelease.cleanDomain(context, connector, entry);
      }
      protection.unregister(name);
      return true;
    });
  }

  @Override
  public List<VmView> list() {
    return Problems.guard(() -> {
      disks.settle(null);
      return EngineCall.withCachedRows(() -> views.views(connector.catalog().listed()));
    });
  }

  @Override
  public VmView show(String name) {
    return Problems.guard(() -> {
      disks.settle(null);
      return view(connector.catalog().requireListed(name));
    });
  }

  /// The VM's entry in [#list].
  public VmView listed(String name) {
    return Problems.reading(
        () -> views.views(List.of(connector.catalog().requireListed(name))).getFirst());
  }

  private VmView view(RegisteredVm entry) throws IOException {
    return views.view(entry);
  }

  @Override
  public VmSnapshotOutcome snapshot(String name, String snapshot, VmSnapshotSpec spec) {
    return snapshot(name, snapshot, spec, Set.of());
  }

  @Override
  public VmSnapshotOutcome snapshot(
      String name, String snapshot, VmSnapshotSpec spec, Set<DiskAddress> excluded) {
    return snapshotter.take(name, snapshot, spec, excluded, PendingRemark.NONE);
  }

  @Override
  public VmSnapshotOutcome snapshot(
      String name,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      SnapshotRemark remark) {
    Instant now = context.config().clock().instant();
    return snapshotter.take(name, snapshot, spec, excluded, PendingRemark.of(remark, now));
  }

  @Override
  public VmView revert(String name, String snapshot, VmRevertSpec spec) {
    Instant until =
        spec.discard() || spec.keepAs() != null
            ? null
            : context.config().clock().instant().plus(Undo.PERIOD);
    VmRollbacks.Spec plain =
        new VmRollbacks.Spec(spec.keepAs(), until, false, spec.restart(), false, false)
            .withDefinition(spec.keepDefinition(), false);
    return rollbacks.run(name, snapshot, plain).vm();
  }

  /// Reverts disks that the server has withdrawn from a waiting guest.
  public void revertTaken(
      String name, List<DiskAddress> taken, String snapshot, VmRollbacks.Spec spec) {
    rollbacks.revertTaken(name, taken, snapshot, spec);
  }

  @Override
  public List<VmCloneOutcome> clone(
      String name, @Nullable String snapshot, List<String> newNames, boolean full) {
    return clones.clone(name, snapshot, newNames, full, VmTemplates.Setup.EXACT_COPY);
  }

  @Override
  public CloneLifecycleImpl lifecycle() {
    return new CloneLifecycleImpl(this);
  }

  @Override
  public Map<DiskAddress, DeletePreview> previewDelete(String name) {
    return Problems.guard(() -> deletes.preview(name, false));
  }

  @Override
  public Map<DiskAddress, DeleteOutcome> delete(String name, VmDeleteSpec spec) {
    Map<DiskAddress, DeleteOutcome> outcomes =
        Problems.guard(() -> deletes.delete(name, spec).disks());
    lifecycle().deleteUnusedSnapshots();
    return outcomes;
  }

  @Override
  public Map<DiskAddress, DeletePreview> previewDelete(String name, String snapshot) {
    return Problems.guard(() -> deletes.previewState(name, snapshot));
  }

  @Override
  public Map<DiskAddress, DeleteOutcome> delete(
      String name, String snapshot, @Nullable Duration grace) {
    return Problems.guard(() -> deletes.deleteState(name, snapshot, grace));
  }

  @Override
  public VmView resume(String name) {
    return Problems.guard(() -> {
      CloneResume clone = new CloneResume(this);
      if (clone.applies(name)) {
        clone.run(name);
      } else {
        vmRevert.resume(name);
      }
      return view(connector.catalog().require(name));
    });
  }

  @Override
  public List<VmLayerCount> layerCounts() {
    return Problems.guard(
        () -> EngineCall.withCachedRows(new VmLayerCounts(context, connector)::all));
  }

  @Override
  public void repairManagedSaves() {
    Problems.reading(() -> {
      new Definitions(context, connector).repairManagedSaves();
      return true;
    });
  }

  @Override
  public DiskMoment moment(DiskAddress disk) {
    return Problems.guard(() -> moments.of(disk));
  }

  @Override
  public long standstillBytes(String name) {
    return Problems.guard(() -> {
      Machine machine = disks.look(name);
      SnapshotKinds kinds = snapshotter.kinds();
      boolean compute =
          kinds.areCompute(machine.found()) || !kinds.computeNames(machine.found()).isEmpty();
      return compute && machine.runs() && !machine.isServed()
          ? snapshotter.computeSnapshots().memoryBytes(name)
          : 0;
    });
  }

  @Override
  public Optional<VmSnapshotView> stateOf(DiskAddress snapshot) {
    return Problems.guard(() -> snapshots.of(snapshot));
  }
}
