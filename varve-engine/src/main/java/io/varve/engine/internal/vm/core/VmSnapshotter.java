// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.guard.DriftGuard;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.job.BeforeSnapshot;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.OptionalFreeze;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.disk.snapshot.storage.TakeLiveSnapshot;
import io.varve.engine.internal.disk.snapshot.storage.TakeSnapshot;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.VmStateWriter;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.InPlaceDriver;
import io.varve.engine.internal.vm.mirror.MirrorDisks;
import io.varve.engine.internal.vm.mirror.MirrorPull;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.model.VmSnapshotSpec.Quiescing;
import io.varve.engine.text.Names;
import io.varve.engine.view.SnapshotCoverage;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.SwitchOutcome;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/// Takes an atomic snapshot of the disks of a VM, with its definition and firmware state.
public record VmSnapshotter(
    Context context,
    Resolver resolver,
    OperationRunner operations,
    VmConnector connector,
    VmDisks disks,
    SnapshotViews snapshotViews,
    TakeSnapshot takeSnapshot,
    TakeLiveSnapshot takeLive,
    ComputeVmSnapshots computeSnapshots,
    VmStateCapture vmStateCapture,
    MirrorDisks mirrors,
    BeforeSnapshot beforeSnapshot) {

  void take(String name, String snapshot, VmSnapshotSpec spec) {
    take(name, snapshot, spec, Set.of(), PendingRemark.NONE);
  }

  public VmSnapshotOutcome take(
      String name,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      PendingRemark remark) {
    Names.check("snapshot", snapshot);
    Machine found = resolve(name);
    if (spec.quiescing() != Quiescing.AUTO) {
      return take(found, snapshot, spec, excluded, remark, false);
    }
    VmSnapshotSpec first = Problems.guard(() -> resolveQuiescing(found, snapshot, spec));
    OptionalFreeze.Result<VmSnapshotOutcome> result =
        OptionalFreeze.attempt(
            first,
            each ->
                take(
                    each.equals(first) ? found : resolve(name),
                    snapshot,
                    each,
                    excluded,
                    remark,
                    each.quiesce()));
    if (result.failure() != null) {
      warnNotQuiesced(name, snapshot, result.reason());
    }
    return result.taken();
  }

  private Machine resolve(String name) {
    return Problems.guard(() -> disks.of(name));
  }

  /// See [OptionalFreeze#resolve].
  VmSnapshotSpec resolveQuiescing(Machine machine, String snapshot, VmSnapshotSpec spec)
      throws IOException {
    if (spec.quiescing() != Quiescing.AUTO) {
      return spec;
    }
    if (!machine.runs() || !connector.catalog().require(machine.name()).hasHypervisor()) {
      return OptionalFreeze.without(spec);
    }
    try (VmSession guest = connector.hypervisor(machine.name())) {
      return OptionalFreeze.resolve(
          spec, guest.vm(), why -> warnNotQuiesced(machine.name(), snapshot, why));
    }
  }

  void warnNotQuiesced(String vm, String snapshot, String reason) {
    context.config().progress().warning(OptionalFreeze.notQuiesced(vm + "@" + snapshot, reason));
  }

  /// @param watched see [#takeWatched]
  private VmSnapshotOutcome take(
      Machine first,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      PendingRemark remark,
      boolean watched) {
    String name = first.name();
    return Problems.guard(() ->
        EngineCall.withCachedRows(() -> {
          Machine machine = beforeSnapshot.prepare(first.found()) ? disks.of(name) : first;
          VmSnapshotOutcome outcome =
              new FirmwareGuard(context, connector, name)
                  .around(
                      machine,
                      spec,
                      remark,
                      () -> takeAll(machine, snapshot, spec, excluded, remark, watched));
          if (spec.memory()) {
            watchLayers(machine, outcome.name());
          }
          return outcome;
        }));
  }

  /// The VM as far as the snapshot covers it. A snapshot of mirrors is a pull, which covers all
  /// disks that the VM's own settings do not exclude.
  private Machine select(Machine machine, VmSnapshotSpec spec) throws IOException {
    Set<String> except = spec.allExcept();
    if (except == null) {
      return machine;
    }
    RegisteredVm entry = connector.catalog().require(machine.name());
    if (entry.isMirrored()) {
      if (!except.isEmpty()) {
        entry.requireOwned("take a snapshot of only some of them");
      }
      return machine;
    }
    SnapshotCoverage.requireDevices(except, SnapshotScope.devices(machine));
    if (!(spec.memory()
        && machine.runs())) { // With memory, no exclusion helps: see Machine.requireForMemory.
      SnapshotCoverage.requireComplete(machine.name(), machine.unmanaged(), except);
    }
    return SnapshotScope.select(machine, except);
  }

  private void watchLayers(Machine machine, String snapshot) throws IOException {
    for (ResolvedDisk disk : machine.found()) {
      SnapshotRow row = context.read(tx -> tx.snapshot(disk.disk().id(), snapshot)).orElse(null);
      if (row != null && row.kind() == SnapshotKind.STORAGE) {
        new OutsideChanges(context, disk.poolDir()).watch(row.layer());
      }
    }
  }

  private VmSnapshotOutcome takeAll(
      Machine whole,
      String snapshot,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      PendingRemark remark,
      boolean watched)
      throws IOException {
    Machine machine = select(whole, spec);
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
    RegisteredVm entry = connector.catalog().require(name);
    if (entry.isMirrored()) {
      if (spec.kind() == SnapshotKindChoice.COMPUTE) {
        entry.requireOwned("take a compute snapshot of them");
      }
      if (spec.memory() || !excluded.isEmpty()) {
        entry.requireOwned(
            spec.memory() ? "save its memory" : "take a snapshot of only some of them");
      }
      InPlaceDriver.of(entry).requireSnapshots(entry);
      return pull(entry, snapshot, spec, remark);
    }
    if (machine.runs() && spec.memory()) {
      machine.requireForMemory(
          machine.disks().size() < whole.disks().size()
              ? "Exclude no disk and remove each snapshot='no', or omit --memory."
              : "Move those disks into a pool (varve disk adopt, import or register), or %somit --memory."
                  .formatted(
                      machine.defined() && kinds().areCompute(machine.found())
                          ? "shut the VM down and "
                          : ""));
    }
    return operations.onDisks(
        included,
        found -> {
          SnapshotKind kind = check(machine, found, snapshot, spec, remark);
          computeSnapshots.snapshots().prepare(name, machine.found(), snapshot);
          if (kind == SnapshotKind.COMPUTE) {
            SwitchOutcome outcome =
                computeSnapshots.take(name, found, snapshot, spec, machine, remark);
            return outcome(name, found, snapshot, machine, outcome);
          }

          SwitchOutcome outcome =
              machine.runs()
                  ? watched
                      ? takeWatched(machine, found, snapshot, spec, remark)
                      : takeRunning(machine, found, snapshot, spec, remark)
                  : takeOffline(name, found, snapshot, machine.atRest(), remark, () -> {});
          return outcome(name, found, snapshot, machine, outcome);
        });
  }

  /// Refuses a snapshot of locked disks that cannot be taken, and returns its kind.
  SnapshotKind check(
      Machine machine,
      List<ResolvedDisk> found,
      String snapshot,
      VmSnapshotSpec spec,
      PendingRemark remark)
      throws IOException {
    disks.requireUnchanged(machine);
    new DriftGuard(context, connector).requireNone(machine);
    SnapshotKind kind = kinds().choose(machine.name(), found, spec.kind(), remark.isUnattended());
    for (ResolvedDisk disk : found) {
      new FreeNames(context).require(disk, snapshot);
    }
    if (kind == SnapshotKind.STORAGE) {
      kinds().requireNoCompute(machine, found, "a storage snapshot would make unreachable");
    }
    if (!spec.force() && kind == SnapshotKind.STORAGE) {
      new NextStartGuard(context, connector).requireForSnapshot(found, remark.isUnattended());
    }
    List<PoolDirectory> poolDirs = found.stream().map(ResolvedDisk::poolDir).distinct().toList();
    poolDirs.forEach(poolDir -> FreeSpaceGuard.requireForLayer(context, poolDir));
    return kind;
  }

  SnapshotKinds kinds() {
    return new SnapshotKinds(context);
  }

  private VmSnapshotOutcome pull(
      RegisteredVm vm, String snapshot, VmSnapshotSpec spec, PendingRemark remark)
      throws IOException {
    MirrorPull.Result pulled = MirrorPull.take(mirrors, vm, snapshot, spec, remark);
    // A disk that was attached since the last pull has a mirror now.
    List<ExcludedDisk> left = disks.look(vm.name()).excluded();
    return new VmSnapshotOutcome(
        vm.name(),
        snapshot,
        snapshotViews.created(pulled.disks(), snapshot),
        left.stream().map(ExcludedDisk::device).toList(),
        pulled.reached(),
        Duration.ZERO,
        pulled.notes(),
        left);
  }

  /// Nobody has asked for this freeze, so a watchdog thaws the guest if this process dies, or if
  /// the guest freezes only after the timeout. For served disks, their server does that.
  private SwitchOutcome takeWatched(
      Machine machine,
      List<ResolvedDisk> found,
      String snapshot,
      VmSnapshotSpec spec,
      PendingRemark remark)
      throws IOException {
    if (!machine.writtenBy(MachineDisk.Writer.SERVER, found).isEmpty()) {
      return takeRunning(machine, found, snapshot, spec, remark);
    }
    try (GroupPause watchdog = new GroupPause(context)) {
      GroupPause.Guest guest;
      try (VmSession session = connector.hypervisor(machine.name())) {
        guest = watchdog.add(machine, session.vm());
      }
      guest.markFrozen();
      SwitchOutcome outcome = takeRunning(machine, found, snapshot, spec, remark);
      if (outcome.troubles().isEmpty()) {
        guest.markThawed();
      }
      return outcome;
    }
  }

  /// Groups the disks by writer. A VM's address leads to the server only if that writes them all.
  private SwitchOutcome takeRunning(
      Machine machine,
      List<ResolvedDisk> found,
      String snapshot,
      VmSnapshotSpec spec,
      PendingRemark remark)
      throws IOException {
    List<ResolvedDisk> served = machine.writtenBy(MachineDisk.Writer.SERVER, found);
    String name = machine.name();
    if (served.isEmpty() || !connector.catalog().require(name).hasHypervisor()) {
      try (VmSession writer = connector.writer(name)) {
        connector.catalog().paths().recordFiles(name, writer.vm().files());
        return takeLive.take(writer, live(machine, writer, found), snapshot, spec, true, remark);
      }
    }
    try (VmSession server =
            machine.isServed()
                ? connector.writer(name)
                : connector.serverOf(name, served.getFirst());
        VmSession guest = connector.hypervisor(name)) {
      connector.catalog().paths().recordFiles(name, guest.vm().files());
      List<LiveDisk> files =
          live(machine, guest, machine.writtenBy(MachineDisk.Writer.HYPERVISOR, found));
      return takeLive.takeServed(
          guest, files, server, live(machine, server, served), snapshot, spec, remark);
    }
  }

  List<LiveDisk> live(Machine machine, VmSession writer, List<ResolvedDisk> found)
      throws IOException {
    List<LiveDisk> live = new ArrayList<>();
    for (ResolvedDisk disk : found) {
      String device = machine.disk(disk).orElseThrow().device();
      live.add(new LiveDisk(disk, LiveDisk.of(context, writer, disk).open(), device));
    }
    return live;
  }

  SwitchOutcome takeOffline(
      String name,
      List<ResolvedDisk> found,
      String snapshot,
      Consistency reached,
      PendingRemark remark,
      Steps.Work whileLocked)
      throws IOException {
    VmStateCapture.Draft state = vmStateCapture.ofOff(name, found, snapshot, reached);
    takeSnapshot.takeAll(found, snapshot, remark, state, whileLocked);
    return new SwitchOutcome(0, false, Duration.ZERO, state.troubles());
  }

  VmSnapshotOutcome outcome(
      String name,
      List<ResolvedDisk> found,
      String snapshot,
      Machine machine,
      SwitchOutcome outcome)
      throws IOException {
    List<ResolvedDisk> now =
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
}
