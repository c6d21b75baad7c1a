// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.snapshot.compute.LoadInside;
import io.varve.engine.internal.disk.snapshot.compute.RestartInside;
import io.varve.engine.internal.disk.snapshot.compute.RevertInside;
import io.varve.engine.internal.disk.snapshot.compute.TakeInside;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.SwitchOutcome;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmRollbacks.Spec;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/// Takes the compute snapshots of VMs, and reverts to them. Called under the locks of all their
/// families.
public record ComputeVmSnapshots(
    Context context,
    VmConnector connector,
    TakeInside takeInside,
    RevertInside revertInside,
    LoadInside loadInside,
    RestartInside restartInside,
    VmFileRestore fileRestore,
    VmStateCapture stateCapture,
    VmSnapshots snapshots) {

  /// Takes a snapshot of each disk. The caller has checked that the name is unused and, if memory
  /// is saved, that the VM writes to no other disk.
  SwitchOutcome take(
      String vm,
      List<ResolvedDisk> disks,
      String name,
      VmSnapshotSpec spec,
      Machine machine,
      PendingRemark remark)
      throws IOException {
    if (spec.memory()) {
      if (spec.quiesce()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "--memory and --quiesce cannot be combined",
            "Omit --quiesce: the saved memory includes the guest's unwritten data.");
      }
    }

    if (!machine.runs()) {
      return takeOffline(vm, disks, name, machine.atRest(), remark);
    }
    if (!machine.writtenBy(MachineDisk.Writer.SERVER, disks).isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has served disks, and varve serve cannot take compute snapshots".formatted(vm),
          "Shut the VM down, then run: varve vm snapshot %s@%s".formatted(vm, name));
    }
    try (VmSession session = connector.writer(vm)) {
      return take(session, live(session, disks), name, spec, remark);
    }
  }

  private SwitchOutcome take(
      VmSession session,
      List<LiveDisk> disks,
      String name,
      VmSnapshotSpec spec,
      PendingRemark remark)
      throws IOException {
    TakeInside.requirePossible(session, name, spec.memory());
    if (spec.memory()) {
      takeInside.requireSpaceForMemory(session, disks);
    }
    connector.catalog().paths().recordFiles(session.name(), session.vm().files());
    List<ResolvedDisk> found = disks.stream().map(LiveDisk::found).toList();
    VmStateCapture.Draft state = stateCapture.ofRunning(session, found, name, spec.asked());
    SwitchOutcome outcome =
        takeInside.take(
            session,
            disks,
            name,
            spec.quiesce(),
            remark,
            state,
            (inside, open) ->
                spec.memory()
                    ? inside.takeWithMemory(open, name)
                    : inside.take(
                        open, name, new SwitchOrder(spec.quiesce(), null, spec.freezeTimeout())));
    return outcome.and(state.troubles());
  }

  private SwitchOutcome takeOffline(
      String vm, List<ResolvedDisk> disks, String name, Consistency reached, PendingRemark remark)
      throws IOException {
    VmStateCapture.Draft state = stateCapture.ofOff(vm, disks, name, reached);
    takeInside.takeAtRest(disks, name, remark, state);
    return new SwitchOutcome(0, false, Duration.ZERO, state.troubles());
  }

  private List<LiveDisk> live(VmSession session, List<ResolvedDisk> disks) throws IOException {
    List<LiveDisk> live = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      live.add(LiveDisk.of(context, session, disk));
    }
    return live;
  }

  /// Reverts a VM to a snapshot that all its disks have. A running guest resumes from the
  /// snapshot's memory, or is restarted on request. Returns warnings.
  ///
  /// @param others further disks of the state that is kept; empty if the guest runs
  List<String> revert(
      String vm,
      List<ResolvedDisk> disks,
      List<ResolvedDisk> others,
      String name,
      Spec spec,
      boolean runs,
      Consistency atRest)
      throws IOException {
    SavedInside saved = SavedInside.of(context, disks, name);
    List<String> warnings = new ArrayList<>();
    SavedVmState state = snapshots.state(disks, name).orElse(null);
    List<ResolvedDisk> kept = Stream.concat(disks.stream(), others.stream()).toList();
    if (spec.keepAs() != null) {
      for (ResolvedDisk disk : kept) {
        new FreeNames(context).require(disk, spec.keepAs());
      }
    }
    if (!runs) {
      ReturnFiles files = ReturnFiles.NONE;
      if (state != null) {
        List<VmFile> destinations = fileRestore.places(vm, state);
        files = new ReturnFiles(VmFileRestore.changed(destinations, state), null);
        warnings.addAll(VmFileRestore.unplaced(destinations, state));
      }
      if (spec.keepAs() != null) {
        warnings.addAll(
            takeOffline(vm, kept, spec.keepAs(), atRest, PendingRemark.replaced(spec.keepUntil()))
                .troubles());
      }
      new Definitions(context, connector).renewGenerationIds(disks);
      revertInside.revert(disks, name, files);
      return warnings;
    }
    if (!spec.restart() && saved.memoryBytes() == 0) {
      // The snapshot was replaced after the revert had been planned.
      throw RevertPlan.noMemoryToLoad(vm, name);
    }
    try (VmSession session = connector.writer(vm)) {
      if (spec.restart()) {
        VmFileRestore.requireSame(session.vm(), vm, name, state);
      }
      List<LiveDisk> live = live(session, saved.disks());
      if (spec.keepAs() != null) {
        warnings.addAll(
            take(
                    session,
                    live,
                    spec.keepAs(),
                    new VmSnapshotSpec(false, !spec.restart()),
                    PendingRemark.replaced(spec.keepUntil()))
                .troubles());
      }
      if (spec.restart()) {
        restartInside.revert(session, live, name);
      } else {
        warnings.addAll(loadInside.load(session, live, name).troubles());
      }
      return warnings;
    }
  }

  /// How much memory is written to the first disk's image while the guest is paused.
  long memoryBytes(String vm) throws IOException {
    try (VmSession session = connector.writer(vm)) {
      return session.vm().inside().memoryBytes();
    }
  }

  static RefusedException noResume(String vm) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '" + vm + "' has compute snapshots, whose memory only a running VM can load",
        "Start the VM normally, then revert it: varve vm revert " + vm + "@SNAPSHOT.");
  }
}
