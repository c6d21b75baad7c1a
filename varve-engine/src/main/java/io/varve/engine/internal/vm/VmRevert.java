// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.machine.LiveDisk;
import io.varve.engine.internal.machine.Machine;
import io.varve.engine.internal.machine.Runner;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.machine.VmDisks;
import io.varve.engine.internal.merge.Reaper;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.snapshot.PreRevertSnapshots;
import io.varve.engine.internal.snapshot.storage.RevertDisk;
import io.varve.engine.internal.snapshot.storage.RevertLive;
import io.varve.engine.internal.state.ReturnFiles;
import io.varve.engine.internal.state.SavedVmState;
import io.varve.engine.internal.tree.FileFacts;
import io.varve.engine.internal.tree.FreeNames;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.vm.SavedMemory;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reverts a VM: its disks, its other files and, if it was saved, its memory.
public final class VmRevert {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final RevertDisk revert;
  private final RevertLive revertLive;
  private final Reaper reaper;
  private final VmSnapshots snapshots;
  private final VmStateCapture stateCapture;
  private final PreRevertSnapshots preRevertSnapshots;
  private final FreeNames names;
  private final VmFileRestore fileRestore;
  private final VmDisks machines;

  public VmRevert(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      VmConnector connector,
      RevertDisk revert,
      RevertLive revertLive,
      Reaper reaper,
      PreRevertSnapshots preRevertSnapshots,
      VmFileRestore fileRestore,
      VmStateCapture stateCapture,
      VmSnapshots snapshots,
      VmDisks machines) {
    this.machines = machines;
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.connector = connector;
    this.revert = revert;
    this.revertLive = revertLive;
    this.reaper = reaper;
    this.snapshots = snapshots;
    this.stateCapture = stateCapture;
    this.preRevertSnapshots = preRevertSnapshots;
    this.names = new FreeNames(context);
    this.fileRestore = fileRestore;
  }

  /// Reverts the disks, under the locks of their families.
  ///
  /// @param runs the guest is restarted
  /// @return warnings about what was not reverted or saved
  List<String> revert(
      String vm, List<Resolver.Found> disks, String snapshot, VmRevertSpec spec, boolean runs)
      throws IOException {
    List<LayerRow> targets = new ArrayList<>();
    for (Resolver.Found disk : disks) {
      SnapshotRow row =
          resolver.storageSnapshot(disk.disk(), DiskAddress.parse(disk.address()).at(snapshot));
      targets.add(context.read(tx -> Layers.require(tx, row.layer())));
      if (spec.keepAs() != null) {
        names.require(disk, spec.keepAs());
      }
    }
    SavedVmState state = snapshots.state(disks, snapshot).orElse(null);
    String preRevertName = spec.keepAs() == null ? preRevertSnapshots.name(disks) : null;
    String keepAs = spec.keepAs() == null ? preRevertName : spec.keepAs();
    List<String> warnings = new ArrayList<>();
    if (runs) {
      try (Runner runner = connector.connect(vm)) {
        VmFileRestore.requireSame(runner.vm(), vm, snapshot, state);
        List<LiveDisk> live = new ArrayList<>();
        for (Resolver.Found disk : disks) {
          live.add(LiveDisk.of(context, runner, disk));
        }
        VmStateCapture.Draft kept =
            keepAs == null
                ? null
                : stateCapture.ofRunning(runner, disks, keepAs, Consistency.CRASH);
        revertLive.revert(runner, live, targets, keepAs, kept);
        if (kept != null) {
          warnings.addAll(kept.troubles());
        }
      }
    } else {
      List<VmFile> destinations = state == null ? List.of() : fileRestore.places(vm, state);
      if (state != null) {
        warnings.addAll(VmFileRestore.unplaced(destinations, state));
      }
      ReturnFiles files =
          new ReturnFiles(
              state == null ? Map.of() : VmFileRestore.changed(destinations, state),
              keepAs == null
                  ? null
                  : (id, journalArgs) ->
                      stateCapture.beforeRevert(id, vm, disks, journalArgs, destinations));
      revert.revertAll(disks, targets, keepAs, files);
    }
    preRevertSnapshots.endUnder(preRevertName, disks);
    for (Resolver.Found disk : disks) {
      reaper.collect(disk.site(), disk.disk().family(), false);
    }
    return warnings;
  }

  /// Refuses a reset by the server if the VM's state files have changed since the snapshot.
  void requireSameFiles(String vm, List<Resolver.Found> disks, String snapshot) throws IOException {
    SavedVmState state = snapshots.state(disks, snapshot).orElse(null);
    if (state != null && !state.files().isEmpty()) {
      VmFileRestore.requireSame(fileRestore.places(vm, state), vm, snapshot, state);
    }
  }

  /// Resumes a VM from the memory of the snapshot that backs its unchanged disks.
  void resume(String vm) throws IOException {
    Machine machine = machines.of(vm);
    if (ComputeVmSnapshots.isFor(vm, machine.found())) {
      throw ComputeVmSnapshots.noResume(vm);
    }
    machine.requireNotSaved();
    if (machine.state() == VmState.RUNNING) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '" + vm + "' is already running",
          "To revert it to a snapshot, see 'varve vm revert --help'.");
    }
    machine.requireForMemory("Start the VM normally: the guest boots from the snapshot.");
    // The server needs the locks to open the disks for a new QEMU.
    boolean unlocked = startsServed(vm);
    SavedMemory saved =
        operations.onDisks(
            machine.addresses(),
            found -> {
              machines.requireUnchanged(machine);
              SavedMemory memory = memory(vm, found);
              if (!unlocked) {
                load(vm, memory);
              }
              return memory;
            });
    if (unlocked) {
      load(vm, saved);
    }
  }

  private boolean startsServed(String vm) throws IOException {
    try (Runner runner = connector.connectGuest(vm)) {
      return runner.vm().state() == VmState.OFF && !runner.vm().served().isEmpty();
    } catch (VmGoneException _) {
      // The error is reported when the memory is loaded.
      return false;
    }
  }

  private SavedMemory memory(String vm, List<Resolver.Found> disks) throws IOException {
    String snapshot = null;
    VmSnapshots.Coverage coverage = null;
    for (Resolver.Found disk : disks) {
      String own = unchangedSince(disk);
      if (snapshot == null && own != null) {
        snapshot = own;
        coverage =
            snapshots.state(disks, own).isPresent() ? snapshots.coverage(vm, disks, own) : null;
      }
    }
    if (coverage != null && !(coverage.excluded().isEmpty() && coverage.detached().isEmpty())) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has gained or lost disks since @%s, so its memory cannot be restored"
              .formatted(vm, snapshot),
          "Give the VM the disks that it had then, or start it normally.");
    }
    for (Resolver.Found disk : disks) {
      if (snapshot == null || !snapshot.equals(unchangedSince(disk))) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the disks of VM '" + vm + "' have changed since the last snapshot or revert",
            "Revert first: varve vm revert " + vm + "@SNAPSHOT.");
      }
    }
    SavedVmState state = coverage == null ? null : coverage.state();

    Path memory = state == null ? null : state.memory();
    if (state == null || memory == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "no memory was saved with " + vm + "@" + snapshot,
          "Start the VM normally: the guest boots from the snapshot.");
    }
    String definition = state.definition();
    String program = state.record().program();
    if (definition == null || program == null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "the snapshot lacks the definition of VM '" + vm + "', which its memory requires",
          "Start the VM normally: the guest boots from the snapshot.");
    }
    return new SavedMemory(memory, program, definition);
  }

  private void load(String vm, SavedMemory memory) throws IOException {
    try (Runner runner = connector.connectGuest(vm)) {
      runner.vm().goOn(memory);
    } catch (VmGoneException e) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "no QEMU is waiting for the memory of VM '" + vm + "': " + e.getMessage(),
          "Start QEMU with -incoming defer; see 'varve vm resume --help'.",
          e);
    }
  }

  /// The snapshot that backs a disk; null if the disk has changed since.
  @Nullable String unchangedSince(Resolver.Found disk) throws IOException {
    LayerRow active = Layers.active(context, disk.disk());
    UUID parent = active.parent();
    if (parent == null) {
      return null;
    }
    try (Qcow2Layer layer = LayerFiles.openToLook(disk.site().file(active))) {
      if (FileFacts.holdsAnything(layer)) {
        return null;
      }
    }
    return context.read(tx -> tx.snapshotOfLayer(parent)).map(SnapshotRow::name).orElse(null);
  }
}
