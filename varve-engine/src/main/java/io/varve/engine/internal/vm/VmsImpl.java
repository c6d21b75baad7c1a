// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.DiskAddress;
import io.varve.engine.DiskMoment;
import io.varve.engine.Names;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Vms;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.clone.ClonesImpl;
import io.varve.engine.internal.guard.Definitions;
import io.varve.engine.internal.guard.NextStartGuard;
import io.varve.engine.internal.integrity.OutsideChanges;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.lifecycle.PendingRemark;
import io.varve.engine.internal.machine.LiveDisk;
import io.varve.engine.internal.machine.Machine;
import io.varve.engine.internal.machine.MachineDisk;
import io.varve.engine.internal.machine.RegisteredVm;
import io.varve.engine.internal.machine.Runner;
import io.varve.engine.internal.machine.ServedFiles;
import io.varve.engine.internal.machine.VmCatalog;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.machine.VmDisks;
import io.varve.engine.internal.machine.VmProtection;
import io.varve.engine.internal.machine.VmRegistration;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.EngineCall;
import io.varve.engine.internal.pool.FreeSpaceGuard;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.snapshot.DiskMoments;
import io.varve.engine.internal.snapshot.storage.TakeLiveSnapshot;
import io.varve.engine.internal.snapshot.storage.TakeSnapshot;
import io.varve.engine.internal.space.SnapshotViews;
import io.varve.engine.internal.state.VmStateWriter;
import io.varve.engine.internal.tree.FreeNames;
import io.varve.engine.internal.tree.OwnFiles;
import io.varve.engine.internal.tree.Policy;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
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
import io.varve.engine.policy.Verb;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.SwitchOutcome;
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
public final class VmsImpl implements Vms {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final SnapshotViews snapshotViews;
  private final TakeSnapshot takeSnapshot;
  private final VmConnector connector;
  private final Definitions definitions;
  private final TakeLiveSnapshot takeLive;
  private final VmRegistration vmRegistration;
  private final VmLayerCounts vmLayerCounts;
  private final VmRollbacksImpl rollbacks;
  private final ServedFiles servedFiles;
  private final VmStateCapture vmStateCapture;
  private final ClonesImpl clones;
  private final CloneVm cloneVm;
  private final VmDisks disks;
  private final VmSnapshots snapshots;
  private final VmViews views;
  private final VmRevert vmRevert;
  private final FreeNames names;
  private final ComputeVmSnapshots computeSnapshots;
  private final DiskMoments moments;
  private final VmDeletes deletes;
  private final VmProtection protection;

  public VmsImpl(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      SnapshotViews snapshotViews,
      TakeSnapshot takeSnapshot,
      VmConnector connector,
      Definitions definitions,
      TakeLiveSnapshot takeLive,
      DiskMoments moments,
      VmRegistration vmRegistration,
      VmLayerCounts vmLayerCounts,
      ColdRevert cold,
      VmDisks disks,
      ServedFiles servedFiles,
      VmRevert vmRevert,
      VmSnapshots snapshots,
      VmViews views,
      ComputeVmSnapshots computeSnapshots,
      VmDeletes deletes,
      VmStateCapture vmStateCapture,
      ClonesImpl clones,
      CloneVm cloneVm,
      VmProtection protection) {
    this.protection = protection;
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.snapshotViews = snapshotViews;
    this.takeSnapshot = takeSnapshot;
    this.connector = connector;
    this.definitions = definitions;
    this.takeLive = takeLive;
    this.vmRegistration = vmRegistration;
    this.vmLayerCounts = vmLayerCounts;
    this.rollbacks =
        new VmRollbacksImpl(
            context,
            operations,
            connector,
            disks,
            snapshots,
            vmRevert,
            computeSnapshots,
            cold,
            views,
            this);
    this.servedFiles = servedFiles;
    this.vmStateCapture = vmStateCapture;
    this.clones = clones;
    this.cloneVm = cloneVm;
    this.disks = disks;
    this.snapshots = snapshots;
    this.views = views;
    this.vmRevert = vmRevert;
    this.names = new FreeNames(context);
    this.computeSnapshots = computeSnapshots;
    this.moments = moments;
    this.deletes = deletes;
  }

  @Override
  public VmView add(String name, String address) {
    Names.check("VM", name);
    return Problems.guard(() -> {
      VmConnector.requireAddress(address);
      vmRegistration.add(new RegisteredVm(name, address));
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
    Resolver.Found found =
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
      for (RegisteredVm entry : connector.catalog().all()) {
        disks.settle(entry.name());
      }
      catalog().publisher().converge(null);
      return true;
    });
  }

  @Override
  public void remove(String name) {
    Problems.guard(() -> {
      connector.catalog().requireListed(name);
      disks.requireFinished(name);
      if (context.rows().isRestricted()) {
        catalog().requirePools(name);
      }
      protection.unregister(name);
      return true;
    });
  }

  @Override
  public List<VmView> list() {
    return Problems.guard(() -> {
      disks.settle(null);
      return EngineCall.asOneLook(() -> views.views(connector.catalog().listed()));
    });
  }

  @Override
  public VmView show(String name) {
    return Problems.guard(() -> {
      disks.settle(null);
      return view(connector.catalog().requireListed(name));
    });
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
    return take(name, snapshot, spec, excluded, PendingRemark.NONE);
  }

  @Override
  public VmSnapshotOutcome snapshot(
      String name,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      SnapshotRemark remark) {
    Instant now = context.config().clock().instant();
    return take(name, snapshot, spec, excluded, PendingRemark.of(remark, now));
  }

  public VmSnapshotOutcome take(
      String name,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      PendingRemark remark) {
    Names.check("snapshot", snapshot);
    return Problems.guard(() ->
        EngineCall.asOneLook(() -> {
          Machine machine = disks.of(name);
          VmSnapshotOutcome outcome =
              new FirmwareGuard(context, connector, name)
                  .around(spec, remark, () -> takeAll(machine, snapshot, spec, excluded, remark));
          if (spec.memory()) {
            watchLayers(machine, outcome.name());
          }
          return outcome;
        }));
  }

  private void watchLayers(Machine machine, String snapshot) throws IOException {
    for (Resolver.Found disk : machine.found()) {
      SnapshotRow row = context.read(tx -> tx.snapshot(disk.disk().id(), snapshot)).orElse(null);
      if (row != null && disk.site().virtual()) {
        new OutsideChanges(context, disk.site()).watch(row.layer());
      }
    }
  }

  private VmSnapshotOutcome takeAll(
      Machine machine,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      PendingRemark remark)
      throws IOException {
    String name = machine.name();
    List<DiskAddress> included =
        machine.addresses().stream().filter(disk -> !excluded.contains(disk)).toList();
    if (included.isEmpty() || (spec.memory() && !excluded.isEmpty())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "a snapshot of VM '%s' needs %s"
              .formatted(
                  name, spec.memory() ? "all disks to save its memory" : "at least one disk"),
          "Exclude fewer disks.");
    }
    ManagedSave saved = machine.saved();
    if (saved != null && (spec.memory() || spec.quiesce())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has a managed save, and %s needs a running guest"
              .formatted(name, spec.memory() ? "--memory" : "--quiesce"),
          "Omit the option for a crash-consistent snapshot, or start the VM: "
              + saved.startCommand());
    }
    if (!machine.runs() && spec.quiesce()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '" + name + "' is off, so its file systems cannot be frozen",
          "Omit --quiesce: a guest that was shut down has flushed its file systems.");
    }
    if (machine.runs() && spec.memory()) {
      machine.requireForMemory(
          "Move those disks into a pool (varve disk adopt, import or register), or omit --memory.");
    }
    return operations.onDisks(
        included,
        found -> {
          disks.requireUnchanged(machine);
          boolean external = ComputeVmSnapshots.isFor(name, found);
          for (Resolver.Found disk : found) {
            names.require(disk, snapshot);
          }
          if (!spec.force()) {
            new NextStartGuard(context, connector).requireForSnapshot(found, remark.isUnattended());
          }
          List<PoolSite> sites = found.stream().map(Resolver.Found::site).distinct().toList();
          sites.forEach(site -> FreeSpaceGuard.requireForLayer(context, site));
          if (external) {
            SwitchOutcome outcome =
                computeSnapshots.take(name, found, snapshot, spec, machine, remark);
            return outcome(name, found, snapshot, machine, outcome);
          }
          sites.forEach(site -> Policy.require(context, site, Verb.STORAGE_SNAPSHOT));
          SwitchOutcome outcome =
              machine.runs()
                  ? takeRunning(machine, found, snapshot, spec, remark)
                  : takeOffline(name, found, snapshot, machine.atRest(), remark);
          return outcome(name, found, snapshot, machine, outcome);
        });
  }

  /// Groups the disks by writer. A VM's address leads to the server only if that writes them all.
  private SwitchOutcome takeRunning(
      Machine machine,
      List<Resolver.Found> found,
      String snapshot,
      VmSnapshotSpec spec,
      PendingRemark remark)
      throws IOException {
    List<Resolver.Found> served = machine.writtenBy(MachineDisk.Writer.SERVER, found);
    try (Runner writer = connector.writer(machine.name())) {
      connector.catalog().paths().recordFiles(machine.name(), writer.vm().files());
      if (machine.isServed() || served.isEmpty()) {
        return takeLive.take(writer, live(machine, writer, found), snapshot, spec, true, remark);
      }
      List<LiveDisk> files =
          live(machine, writer, machine.writtenBy(MachineDisk.Writer.HYPERVISOR, found));
      try (Runner server = connector.serverOf(machine.name(), served.getFirst())) {
        return takeLive.takeMixed(
            writer, files, server, live(machine, server, served), snapshot, spec, remark);
      }
    }
  }

  private List<LiveDisk> live(Machine machine, Runner writer, List<Resolver.Found> found)
      throws IOException {
    List<LiveDisk> live = new ArrayList<>();
    for (Resolver.Found disk : found) {
      String device = machine.disk(disk).orElseThrow().device();
      live.add(new LiveDisk(disk, LiveDisk.of(context, writer, disk).open(), device));
    }
    return live;
  }

  private SwitchOutcome takeOffline(
      String name,
      List<Resolver.Found> found,
      String snapshot,
      Consistency reached,
      PendingRemark remark)
      throws IOException {
    VmStateCapture.Draft state = vmStateCapture.ofOff(name, found, snapshot, reached);
    takeSnapshot.takeAll(found, snapshot, remark, state);
    return new SwitchOutcome(0, false, Duration.ZERO, state.troubles());
  }

  private VmSnapshotOutcome outcome(
      String name,
      List<Resolver.Found> found,
      String snapshot,
      Machine machine,
      SwitchOutcome outcome)
      throws IOException {
    List<Resolver.Found> now =
        found.stream()
            .map(disk -> resolver.again(disk.disk().id(), DiskAddress.parse(disk.address())))
            .toList();
    List<SnapshotView> views = snapshotViews.created(now, snapshot);
    Consistency reached = machine.runs() ? VmStateWriter.reached(outcome) : machine.atRest();
    return new VmSnapshotOutcome(
        name,
        snapshot,
        views,
        machine.excluded().stream().map(ExcludedDisk::device).toList(),
        reached,
        outcome.pause(),
        outcome.troubles(),
        machine.excluded());
  }

  @Override
  public VmView revert(String name, String snapshot, VmRevertSpec spec) {
    VmRollbacks.Spec plain =
        new VmRollbacks.Spec(spec.keepAs(), false, spec.restart(), false, false);
    return rollbacks.run(name, snapshot, plain).vm();
  }

  public VmRollbacks rollbacks() {
    return rollbacks;
  }

  /// Reverts disks that the server has withdrawn from a waiting guest.
  public void revertTaken(
      String name, List<DiskAddress> taken, String snapshot, VmRevertSpec spec) {
    rollbacks.revertTaken(name, taken, snapshot, spec);
  }

  @Override
  public List<VmCloneOutcome> clone(
      String name, @Nullable String snapshot, List<String> newNames, boolean full) {
    return Problems.guard(() ->
        new VmClones(context, connector, servedFiles, cloneVm, clones, this, disks, snapshots)
            .make(name, snapshot, newNames, full));
  }

  @Override
  public Map<DiskAddress, DeletePreview> previewDelete(String name) {
    return Problems.guard(() -> deletes.preview(name));
  }

  @Override
  public Map<DiskAddress, DeleteOutcome> delete(String name, VmDeleteSpec spec) {
    return Problems.guard(() -> deletes.delete(name, spec));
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
      vmRevert.resume(name);
      return view(connector.catalog().require(name));
    });
  }

  @Override
  public List<VmLayerCount> layerCounts() {
    return Problems.guard(() -> EngineCall.asOneLook(vmLayerCounts::all));
  }

  @Override
  public void repairManagedSaves() {
    Problems.guard(() -> {
      definitions.repairManagedSaves();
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
      boolean external = machine.found().stream().noneMatch(disk -> disk.site().virtual());
      return external && machine.runs() ? computeSnapshots.memoryBytes(name) : 0;
    });
  }

  @Override
  public Optional<VmSnapshotView> stateOf(DiskAddress snapshot) {
    return Problems.guard(() -> {
      Resolver.Found found = resolver.disk(snapshot.diskOnly());
      return snapshots.of(snapshotViews.show(found, snapshot).id());
    });
  }
}
