// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.guard.AttachmentGuard;
import io.varve.engine.internal.access.guard.MigrationGuard;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.disk.snapshot.storage.RevertLive;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.tree.ComputeSnapshots;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.store.tree.Standing;
import io.varve.engine.internal.vm.core.RevertPlan.Step;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.policy.Verb;
import io.varve.engine.serve.Attachment;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmRollbacks.Spec;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The refusals of a [RevertPlan] that need I/O. A preview and a revert both run them, the latter
/// before it stops the guest. They record only the results of checksum verifications, and keep no
/// lock, so the steps check again.
record RevertChecks(
    Context context,
    OperationRunner operations,
    VmConnector connector,
    VmSnapshots snapshots,
    VmRevert storage) {
  /// @param machine the VM with all its disks
  /// @return the warnings that the revert will have about the VM's files
  List<String> require(Machine machine, RevertPlan plan, String snapshot, Spec spec)
      throws IOException {
    List<ResolvedDisk> disks = plan.machine().found();
    List<Step> steps = plan.steps();
    boolean defines = steps.contains(Step.DEFINE);
    for (ResolvedDisk disk : plan.touched(spec)) {
      requireChangeable(disk, spec.keepAs());
    }
    new MigrationGuard(context, connector).requireNotMigrating(disks);
    if (steps.contains(Step.SWITCH) || steps.contains(Step.SERVER_RESET)) {
      storage.requireSameFiles(machine.name(), disks, snapshot);
    }
    SnapshotKinds kinds = new SnapshotKinds(context);
    boolean compute = kinds.isCompute(disks, snapshot);
    if (!compute) {
      kinds.requireNoCompute(
          machine, disks, "a revert to the storage snapshot @%s would lose".formatted(snapshot));
    }
    plan.touched(spec).forEach(disk -> requireNoOtherUser(machine, disk));
    for (ResolvedDisk disk : disks) {
      if (!compute) {
        Standing.require(context, disk.poolDir(), layer(disk, snapshot));
        new OutsideChanges(context, disk.poolDir()).requireNone(layer(disk, snapshot).id());
        RevertDisk.requireNoComputeSnapshots(file(disk), disk.address());
      } else if (!steps.contains(Step.LOAD)) {
        UnknownReaders.requireNoneOn(context, disk.poolDir(), Layers.active(context, disk.disk()));
      }
      if (steps.contains(Step.SERVER_RESET)) {
        requireSameSize(disk, snapshot);
      }
    }
    if (steps.contains(Step.SWITCH)) {
      requireSwitchable(machine.name(), disks, snapshot);
    }
    if (steps.contains(Step.KEEP)) {
      new NextStartGuard(context, connector).requireForSnapshot(plan.touched(spec), false);
    }
    boolean powersOff =
        steps.contains(Step.POWER_OFF) || (steps.contains(Step.SWITCH) && machine.defined());
    List<MachineDisk> next =
        powersOff && !defines ? atNextStart(plan.machine()) : plan.machine().disks();
    if (powersOff || steps.contains(Step.RESUME)) {
      VmConnector.factory(machine.guestAddress()).checkStart(plan.next());
    }
    if (steps.contains(Step.RESUME) && !defines) {
      snapshots
          .state(disks, snapshot)
          .ifPresent(state -> VmRevert.requireSameDevices(machine.name(), state, next));
    }
    List<String> warnings =
        steps.contains(Step.REVERT)
            ? storage.checkFiles(machine.name(), disks, snapshot)
            : List.of();
    // A restored definition places the files that the revert could not.
    return defines ? List.of() : warnings;
  }

  /// The same for a reset, which powers the VM off.
  ///
  /// @param targets the layer that each of the disks returns to
  void requireForReset(
      Machine machine, List<ResolvedDisk> disks, List<LayerRow> targets, @Nullable String keepAs)
      throws IOException {
    new MigrationGuard(context, connector).requireNotMigrating(disks);
    new SnapshotKinds(context).requireNoCompute(machine, disks, "a reset would lose");
    for (int i = 0; i < disks.size(); i++) {
      ResolvedDisk disk = disks.get(i);
      requireChangeable(disk, keepAs);
      Policy.require(context, disk.poolDir(), Verb.FAST_CLONE);
      requireNoOtherUser(machine, disk);
      Standing.require(context, disk.poolDir(), targets.get(i));
      new OutsideChanges(context, disk.poolDir()).requireNone(targets.get(i).id());
      RevertDisk.requireNoComputeSnapshots(file(disk), disk.address());
    }
    if (machine.runs()) {
      atNextStart(machine);
      VmConnector.factory(machine.guestAddress()).checkStart(null);
    }
  }

  private void requireChangeable(ResolvedDisk disk, @Nullable String keepAs) throws IOException {
    disk.poolDir().requirePresent();
    VarveException readOnly = context.rows().hostRefusal(disk.poolDir());
    if (readOnly != null) {
      throw readOnly;
    }
    new AttachmentGuard(context, connector.writers()).requireThisHost(disk);
    if (keepAs != null) {
      new FreeNames(context).require(disk, keepAs, "Choose another name for --keep-as.");
      if (disk.poolDir().virtual()) {
        FreeSpaceGuard.requireForLayer(context, disk.poolDir());
      }
    }
  }

  private void requireNoOtherUser(Machine machine, ResolvedDisk disk) {
    if (!machine.runs() || machine.disk(disk).isEmpty()) {
      operations.previewing(
          DiskAddress.parse(disk.address()),
          found -> {
            new AttachmentGuard(context, connector.writers()).requireUnattached(found);
            if (Files.exists(file(found))) {
              LayerFiles.requireUnwritten(file(found));
            }
            return true;
          });
      return;
    }
    Attachment row = connector.writers().rows().live(disk);
    if (row != null && row.clients().size() > 1) {
      throw new BusyException(
          ProblemCode.BUSY,
          "%d clients have disk '%s' open, expected only the VM"
              .formatted(row.clients().size(), disk.address()),
          "Disconnect the others, or shut the VM down, then try again.");
    }
  }

  private void requireSwitchable(String vm, List<ResolvedDisk> disks, String snapshot)
      throws IOException {
    try (VmSession guest = connector.hypervisor(connector.catalog().require(vm))) {
      List<VmDisk> open = new ArrayList<>();
      for (ResolvedDisk disk : disks) {
        open.add(LiveDisk.of(context, guest, disk).open());
        if (!guest.vm().rereadsSize(open.getLast())) {
          requireSameSize(disk, snapshot);
        }
      }
      guest.vm().checkRestart(open);
    }
  }

  private void requireSameSize(ResolvedDisk disk, String snapshot) throws IOException {
    try (Qcow2Layer now = LayerFiles.openToInspect(file(disk))) {
      RevertLive.requireSameSize(disk, now.size(), size(disk, now, snapshot));
    }
  }

  private long size(ResolvedDisk disk, Qcow2Layer active, String snapshot) throws IOException {
    if (new SnapshotKinds(context).of(disk, snapshot) == SnapshotKind.COMPUTE) {
      return ComputeSnapshots.find(active, snapshot, at(disk, snapshot)).diskSize();
    }
    try (Qcow2Layer frozen = LayerFiles.openToInspect(disk.poolDir().file(layer(disk, snapshot)))) {
      return frozen.size();
    }
  }

  private LayerRow layer(ResolvedDisk disk, String snapshot) {
    UUID id = new Resolver(context).storageSnapshot(disk.disk(), at(disk, snapshot)).layer();
    return context.read(tx -> Layers.require(tx, id));
  }

  private static DiskAddress at(ResolvedDisk disk, String snapshot) {
    return DiskAddress.parse(disk.address()).at(snapshot);
  }

  private Path file(ResolvedDisk disk) {
    return disk.poolDir().file(Layers.active(context, disk.disk()));
  }

  /// The disks with the devices that the stored definition gives them.
  ///
  /// @throws RefusedException if it lacks one, which the VM would lose when it is powered off
  private List<MachineDisk> atNextStart(Machine machine) throws IOException {
    List<MachineDisk> next = new ArrayList<>();
    try (VmSession guest = connector.hypervisor(connector.catalog().require(machine.name()))) {
      VmDescription description = guest.vm().describe();
      for (MachineDisk disk : machine.disks()) {
        List<String> devices = storedDevices(description, disk);
        if (devices.isEmpty()) {
          throw new RefusedException(
              ProblemCode.VM_REFUSED,
              "the stored definition of VM '%s' lacks %s (%s), so a restart would drop it"
                  .formatted(machine.name(), disk.device(), disk.found().address()),
              "Add the disk with virsh edit, or shut the VM down and revert without it.");
        }
        devices.forEach(device -> next.add(new MachineDisk(device, disk.found(), disk.writer())));
      }
    }
    return next;
  }

  private List<String> storedDevices(VmDescription vm, MachineDisk disk) throws IOException {
    List<String> devices = new ArrayList<>();
    for (DiskReference reference : vm.references()) {
      Path file = reference.disk().file();
      LayerRow named = new OwnFiles(context).layer(file);
      if (named != null && named.disk().equals(disk.id())) {
        devices.add(reference.disk().device());
      }
    }
    vm.storedDevices().served().stream()
        .filter(export -> export.name().equals(disk.found().address()))
        .map(ServedDisk::device)
        .forEach(devices::add);
    return devices;
  }
}
