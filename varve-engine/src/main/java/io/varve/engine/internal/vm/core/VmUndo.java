// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.internal.access.drift.LayerHeaders;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.snapshot.UndoSnapshots;
import io.varve.engine.internal.disk.snapshot.compute.TakeInside;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.core.RevertPlan.Step;
import io.varve.engine.internal.vm.core.VmRollbacksImpl.Planner;
import io.varve.engine.internal.vm.core.VmSnapshots.Coverage;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Undo;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFile;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmRollbacks.Spec;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Decides how a revert of a VM can be undone. It adds the VM's definition, firmware state and
/// hypervisor to what [UndoSnapshots] checks on its disks.
final class VmUndo {
  private final VmRollbacksImpl rollbacks;
  private final Context context;
  private final UndoSnapshots undoSnapshots;

  VmUndo(VmRollbacksImpl rollbacks) {
    this.rollbacks = rollbacks;
    this.context = rollbacks.context();
    this.undoSnapshots =
        new UndoSnapshots(context, rollbacks.connector(), rollbacks.snapshotter().snapshotViews());
  }

  /// Changes nothing. The result is meaningless for a revert that is refused.
  Undo plan(Planner planner, Machine machine, String target, Spec spec) throws IOException {
    if (!spec.keepsByDefault()) {
      return spec.keepAs() == null ? Undo.NONE : Undo.keptAs(spec.keepAs());
    }
    RevertPlan plan = planner.keeping(null);
    if (plan.refusal() != null) {
      return Undo.NONE;
    }
    String unchanged = machine.runs() ? null : unchangedSince(machine, plan, target, spec);
    if (unchanged != null) {
      return unchanged.equals(target) ? Undo.NONE : Undo.unchangedSince(unchanged);
    }
    return keepAs(planner, freeName(affected(machine, plan)), machine, target, spec);
  }

  /// The VM's disks, and those that the revert attaches again.
  static List<ResolvedDisk> affected(Machine machine, RevertPlan plan) {
    return DefinitionRevert.including(machine, plan.machine().found()).found();
  }

  String freeName(List<ResolvedDisk> disks) throws IOException {
    return undoSnapshots.freeName(disks);
  }

  /// Plans to keep the state under this unused name, whether or not it has changes.
  Undo keepAs(Planner planner, String name, Machine machine, String target, Spec spec)
      throws IOException {
    RevertPlan plan = planner.keeping(name);
    if (plan.refusal() != null) {
      return Undo.NONE;
    }
    boolean compute = new SnapshotKinds(context).isCompute(plan.machine().found(), target);
    String obstacle = undoSnapshots.obstacle(plan.machine().found(), compute);
    if (obstacle != null) {
      return Undo.impossible(obstacle);
    }
    if (EngineCall.unfinished(machine.name()) != null) {
      // The revert first recovers that operation, so the files that the VM has open do not count.
      return Undo.keptAs(name);
    }
    try {
      if (plan.steps().contains(Step.KEEP)) {
        VmSnapshotSpec forced = VmSnapshotSpec.FORCED.withKind(SnapshotKindChoice.STORAGE);
        List<ResolvedDisk> disks = plan.touched(spec.keeping(name));
        rollbacks.snapshotter().check(machine, disks, name, forced, PendingRemark.NONE);
      } else if (compute
          && (plan.steps().contains(Step.LOAD) || plan.steps().contains(Step.SWITCH))) {
        requireLiveComputeSnapshot(plan, name);
      }
      // Keeping the state may need other steps, which have refusals of their own.
      if (!plan.steps().equals(planner.keeping(null).steps())) {
        rollbacks.checks().require(machine, plan, target, spec.keeping(name));
      }
      return Undo.keptAs(name);
    } catch (RefusedException e) {
      return Undo.impossible(e.reason());
    } catch (StoreException e) {
      if (e.code() != ProblemCode.NO_SPACE) {
        throw e;
      }
      return Undo.impossible(e.reason());
    }
  }

  /// @param others the VM's disks that are not reverted
  /// @param next the definition that it gets, or null
  /// @param compute the state would be kept as a compute snapshot
  KeptDisks keptDisks(
      Machine machine,
      List<ResolvedDisk> others,
      DefinitionRevert.@Nullable Planned next,
      boolean compute,
      Spec spec)
      throws IOException {
    boolean named = spec.keepAs() != null && spec.keepUntil() == null;
    List<ResolvedDisk> disks = new ArrayList<>();
    List<String> omissions = new ArrayList<>();
    for (ResolvedDisk disk : others) {
      if (DefinitionRevert.isLeftOut(machine, disk) || !(named || isDetachedBy(next, disk))) {
        continue;
      }
      String obstacle = obstacle(machine, disk, compute);
      if (obstacle == null) {
        disks.add(disk);
      } else {
        omissions.add("%s, whose data is unchanged: %s".formatted(disk.address(), obstacle));
      }
    }
    return new KeptDisks(disks, omissions);
  }

  private boolean isDetachedBy(DefinitionRevert.@Nullable Planned next, ResolvedDisk disk) {
    if (next == null || !next.preview().differs()) {
      return false;
    }
    Path file = disk.poolDir().file(Layers.active(context, disk.disk()));
    return !next.reversion().snapshot().disks().containsValue(file);
  }

  /// Why a disk that is not reverted cannot be part of the kept state; null if it can.
  private @Nullable String obstacle(Machine machine, ResolvedDisk disk, boolean compute)
      throws IOException {
    if (machine.runs() && !machine.defined()) {
      return "the VM is running, and is not defined in libvirt";
    }
    SnapshotKinds kinds = new SnapshotKinds(context);
    List<ResolvedDisk> one = List.of(disk);
    if (kinds.areCompute(one) != compute) {
      return "its pool has another kind of snapshots";
    }
    String obstacle = undoSnapshots.obstacle(one, compute);
    if (obstacle == null
        && !compute
        && LayerHeaders.hasSnapshots(disk.poolDir().file(Layers.active(context, disk.disk())))) {
      return "it has compute snapshots";
    }
    return obstacle;
  }

  /// A warning for each disk that the kept state lacks.
  static List<String> omissions(RevertPlan plan, Spec spec) {
    String name = spec.keepAs();
    return name == null
        ? List.of()
        : plan.kept().omissions().stream()
            .map(each -> "%s@%s leaves out %s.".formatted(plan.machine().name(), name, each))
            .toList();
  }

  /// Takes the snapshot of [Step#KEEP].
  static void keep(VmSnapshotter snapshotter, Machine machine, RevertPlan plan, Spec spec) {
    List<UUID> kept = plan.touched(spec).stream().map(disk -> disk.disk().id()).toList();
    snapshotter.take(
        machine.name(),
        Objects.requireNonNull(spec.keepAs()),
        VmSnapshotSpec.FORCED.withKind(SnapshotKindChoice.STORAGE),
        machine.found().stream()
            .filter(disk -> !kept.contains(disk.disk().id()))
            .map(disk -> DiskAddress.parse(disk.address()))
            .collect(Collectors.toSet()),
        PendingRemark.replaced(spec.keepUntil()));
  }

  /// See [io.varve.engine.vm.VmRollbacks#undoObstacle].
  @Nullable String obstacle(Machine machine) throws IOException {
    return undoSnapshots.obstacle(machine.found(), false);
  }

  void warnIfLost(String vm, Undo undo) {
    undoSnapshots.warnIfLost("VM '" + vm + "'", undo);
  }

  private void requireLiveComputeSnapshot(RevertPlan plan, String name) throws IOException {
    String vm = plan.machine().name();
    boolean memory = plan.steps().contains(Step.LOAD);
    try (VmSession session = rollbacks.connector().writer(vm)) {
      TakeInside.requirePossible(session, name, memory);
      if (memory) {
        ResolvedDisk first = plan.machine().found().getFirst();
        Path image = first.poolDir().file(Layers.active(context, first.disk()));
        FreeSpaceGuard.in(context, LayerFiles.folderOf(image))
            .requireForMemory(vm, session.vm().memoryBytes());
      }
    }
  }

  /// True if the VM is off, and has the disks, the firmware state and the definition of a snapshot.
  boolean equalsSnapshot(Machine machine, String name) throws IOException {
    if (machine.runs()
        || rollbacks.snapshots().find(machine.name(), machine.found(), name).isEmpty()) {
      return false;
    }
    Spec spec = new Spec(null, false, false, false, false);
    RevertPlan plan = rollbacks.planner(machine, name, spec).keeping(null);
    return plan.refusal() == null
        && plan.machine().found().containsAll(machine.found())
        && name.equals(unchangedSince(machine, plan, name, spec));
  }

  /// The snapshot that has everything that the revert replaces, and no other state of any disk;
  /// null if there is none.
  private @Nullable String unchangedSince(
      Machine machine, RevertPlan plan, String target, Spec spec) throws IOException {
    List<ResolvedDisk> reverted = plan.machine().found();
    String name = undoSnapshots.unchangedSince(reverted.getFirst(), target);
    if (name == null) {
      return null;
    }
    Coverage coverage;
    try {
      coverage = rollbacks.snapshots().coverage(machine.name(), machine.found(), name);
    } catch (NotFoundException _) {
      // It is a snapshot of that disk alone.
      return null;
    }
    if (!coverage.disks().containsAll(plan.kept().disks())) {
      return null;
    }
    for (ResolvedDisk disk : coverage.disks()) {
      if (!name.equals(undoSnapshots.unchangedSince(disk, target))) {
        return null;
      }
    }
    return coverage.disks().containsAll(reverted)
            && !isEdited(machine.name(), coverage.state(), plan)
            && hasPresentDefinition(machine, coverage, spec)
        ? name
        : null;
  }

  /// False if a revert to this snapshot would give the VM other hardware or disks, or be refused.
  private boolean hasPresentDefinition(Machine machine, Coverage coverage, Spec spec)
      throws IOException {
    try {
      DefinitionRevert.Planned back = rollbacks.cold().definitions().plan(machine, coverage, spec);
      return back == null || !back.preview().differs();
    } catch (RefusedException | DamagedException | VmException _) {
      // The state is kept instead, which loses nothing.
      return false;
    }
  }

  /// True if the firmware state, or a definition that the revert replaces, differs from the saved
  /// one.
  private boolean isEdited(String vm, @Nullable SavedVmState state, RevertPlan plan)
      throws IOException {
    List<VmFile> files = state == null ? List.of() : state.files();
    String saved = state == null ? null : state.bootDefinition();
    RegisteredVm entry = rollbacks.connector().catalog().require(vm);
    try (VmSession session = rollbacks.connector().hypervisor(entry)) {
      return (plan.steps().contains(Step.DEFINE)
              && (saved == null || session.vm().isEditedSince(saved)))
          || VmFirmware.of(rollbacks.connector().catalog(), vm, session.vm()).differsFrom(files);
    } catch (VmGoneException _) {
      return VmFirmware.recorded(rollbacks.connector().catalog(), vm).differsFrom(files);
    }
  }
}
