// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.IntentGroup;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.StateSource;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Standing;
import io.varve.engine.model.Consistency;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.RunningVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Reverts the disks of a running VM to storage snapshots, and resets its guest. The VM is paused
/// or powered off, and restarted on an empty overlay of each snapshot's layer. Each old active
/// layer is then kept as a snapshot, or deleted.
///
/// The VM switches one disk at a time. If it or its definition uses one of the overlays, recovery
/// switches the other disks too. Otherwise the overlays are deleted, and a VM that is off is
/// started on its old layers: nothing shows whether its guest kept writing to them after the crash.
/// Only a command that names the VM or its disk starts it ([RestartLater]). An old layer that a VM
/// has opened for writing after the restart remains the active layer.
public final class RevertLive extends StepListOperation<RevertLive.Reverted> {
  /// @param layer the same as `old`
  /// @param group all disks of the operation, encoded by [LiveGroup]
  /// @param state the ID of the VM state that belongs to the snapshot `keep`
  record Reverted(
      UUID disk,
      UUID old,
      UUID layer,
      UUID target,
      UUID next,
      @Nullable String keep,
      @Nullable UUID snapshot,
      long when,
      @Nullable String remark,
      String group,
      String vm,
      String device,
      @Nullable UUID state) {
    /// The equivalent record for an offline disk.
    private RevertDisk.Reverted toOffline() {
      return new RevertDisk.Reverted(disk, old, target, next, keep, snapshot, when, remark, null);
    }
  }

  private final RevertDisk offline;
  private final VmConnector connector;
  private final RestartLater restartLater;

  public RevertLive(
      Context context,
      Journal journal,
      RevertDisk offline,
      VmConnector connector,
      RestartLater restartLater) {
    super("revert-live", Reverted.class, context, journal);
    this.offline = offline;
    this.connector = connector;
    this.restartLater = restartLater;
  }

  /// Reverts the disks. The caller holds the locks of all families, and `keepAs` is unused on every
  /// disk.
  ///
  /// @param targets the layer of each disk's snapshot, in the order of the disks
  /// @param source saves the VM state for `keepAs`; null if there is no such snapshot
  public void revert(
      VmSession session,
      List<LiveDisk> disks,
      List<LayerRow> targets,
      @Nullable String keepAs,
      PendingRemark remark,
      @Nullable StateSource source)
      throws IOException {
    List<LiveGroup.Member> members = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      LiveDisk disk = disks.get(i);
      PoolDirectory poolDir = disk.found().poolDir();
      LayerRow old = Layers.active(context, disk.found().disk());
      Standing.require(context, poolDir, targets.get(i));
      requireRevertible(session, disk, poolDir.file(old), poolDir.file(targets.get(i)));
      members.add(new LiveGroup.Member(poolDir.row().id(), old.id(), context.newId()));
    }
    String group = LiveGroup.Member.encode(members);
    UUID state = source == null ? null : context.newId();
    List<Journal.Part> parts = new ArrayList<>();
    List<NewLayer> layers = new ArrayList<>();
    List<Reverted> all = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      LiveDisk disk = disks.get(i);
      PoolDirectory poolDir = disk.found().poolDir();
      Reverted it =
          reverted(
              session, disk, targets.get(i), members.get(i).next(), keepAs, remark, group, state);
      all.add(it);
      parts.add(part(poolDir, disk.found().disk().family(), it));
      layers.add(new NewLayer(disk.open(), poolDir.file(PoolDirectory.fileName(it.next)), it.next));
    }
    runAll(
        this,
        parts,
        first ->
            first
                .onFailure(session::close)
                .step(
                    null, () -> offline.shareReserves(disks.stream().map(LiveDisk::found).toList()))
                .step(null, () -> saveState(source, all))
                .step("overlay", () -> overlays(disks, targets, all))
                .step("restart", () -> session.vm().restartOn(layers))
                .step(null, () -> new LiveGroup(context, first).decideClosed()));
  }

  /// The state is sealed before the restart, which ends the guest that it describes.
  private static void saveState(@Nullable StateSource source, List<Reverted> all) {
    UUID state = all.getFirst().state;
    if (source != null && state != null) {
      source.begin(
          state,
          all.stream().map(it -> Objects.requireNonNull(it.snapshot)).toList(),
          all.getFirst().when);
      source.seal(Consistency.CRASH);
    }
  }

  private static void requireRevertible(VmSession session, LiveDisk disk, Path old, Path target)
      throws IOException {
    try (Qcow2Layer now = LayerFiles.openToInspect(old);
        Qcow2Layer then = LayerFiles.openToInspect(target)) {
      TakeSnapshot.requireNoComputeSnapshots(now.info(), disk.found().address());
      requireUsableSize(session, disk, now.size(), then.size());
    }
  }

  public static void requireUsableSize(VmSession session, LiveDisk disk, long now, long then)
      throws IOException {
    if (now != then && !session.vm().rereadsSize(disk.open())) {
      requireSameSize(disk.found(), now, then);
    }
  }

  /// For a guest that is reset, and keeps the size that its device had.
  public static void requireSameSize(ResolvedDisk disk, long now, long then) {
    if (now != then) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "disk '%s' has %d bytes now and had %d at the snapshot, and its VM is running"
              .formatted(disk.address(), now, then),
          "Shut the VM down, then revert it.");
    }
  }

  private Reverted reverted(
      VmSession session,
      LiveDisk disk,
      LayerRow target,
      UUID next,
      @Nullable String keepAs,
      PendingRemark remark,
      String group,
      @Nullable UUID state) {
    DiskRow row = disk.found().disk();
    LayerRow old = Layers.active(context, row);
    return new Reverted(
        row.id(),
        old.id(),
        old.id(),
        target.id(),
        next,
        keepAs,
        keepAs == null ? null : context.newId(),
        Timestamps.next(context.now(), old.createdMillis()),
        remark.encode(),
        group,
        session.name(),
        disk.open().device(),
        state);
  }

  private static void overlays(List<LiveDisk> disks, List<LayerRow> targets, List<Reverted> all)
      throws IOException {
    for (int i = 0; i < disks.size(); i++) {
      ResolvedDisk found = disks.get(i).found();
      RevertDisk.makeOverlay(found.poolDir(), found.disk(), targets.get(i), all.get(i).toOffline());
    }
    LiveDisk.flushFolders(disks);
  }

  @Override
  protected void list(Steps steps, Reverted it) {
    Path next = steps.file(it.next);
    LiveGroup group = new LiveGroup(context, steps);
    steps
        .onRollback(null, () -> group.discardState(it.state))
        .onRollback(
            "undo",
            () -> {
              LiveSwitch.requireLeft(next);
              LayerFiles.undo(steps.fence(), next);
            })
        .onRollback(null, () -> group.letGo(connector, next, false))
        .commitPoint(() ->
            group.switched(() -> happened(group, steps.crashed()))
                && !group.staysOnOldLayer(steps.poolDir(), connector));
    if (steps.recovering()) {
      steps.step(null, () -> completeRestart(group, steps, it));
    }
    steps.step(null, () -> group.completeState(it.state));
    offline.end(steps, it.toOffline(), () -> {});
  }

  private boolean happened(LiveGroup group, boolean crashed) throws IOException {
    for (LiveGroup.Member member : group.members()) {
      UUID next = member.next();
      if (context.read(tx -> tx.layer(next)).isPresent()) {
        return true;
      }
      if (!Files.exists(member.file(context, next))) {
        return false;
      }
    }
    if (holdsAnything(group) || anyHasNew(group)) {
      return true;
    }
    group.letAllGo(connector, false);
    if (crashed) {
      startOnOldLayers(group);
    }
    return false;
  }

  /// The operation may have crashed between powering the VM off and changing its definition.
  private void startOnOldLayers(LiveGroup group) throws IOException {
    List<NewLayer> layers = new ArrayList<>();
    for (NewLayer next : group.layersLeft()) {
      Path old = next.disk().file();
      if (LiveSwitch.isOpen(old)) {
        return;
      }
      layers.add(new NewLayer(next.disk(), old, PoolDirectory.layerOf(old).orElseThrow()));
    }
    if (!group.isOff(connector)) {
      return;
    }
    if (group.isMeant()) {
      try (VmSession session = connector.writer(group.left().getFirst().args().text("vm"))) {
        start(session.vm(), layers);
      }
    } else {
      for (IntentGroup.Left disk : group.left()) {
        restartLater.leaveRolledBack(disk);
      }
    }
  }

  private boolean anyHasNew(LiveGroup group) throws IOException {
    for (IntentGroup.Left each : group.left()) {
      if (group.isNamed(connector, each.args().text("device"))) {
        return true;
      }
    }
    return false;
  }

  /// Completes an interrupted restart. The VM may still have some old layers open, or be paused
  /// with all new ones; its guest must not resume with memory that belongs to the old layers. Or
  /// the VM is off, and its guest has not rebooted yet.
  private void completeRestart(LiveGroup group, Steps steps, Reverted it) throws IOException {
    List<NewLayer> left = new ArrayList<>();
    for (NewLayer layer : group.layersLeft()) {
      Path old = layer.disk().file();
      if (Files.exists(old) && ImageUse.of(old).written()) {
        left.add(layer);
      }
    }
    try (VmSession session = connector.writer(it.vm)) {
      if (session.vm().state() == VmState.OFF) {
        if (!holdsAnything(group)) {
          List<NewLayer> layers = group.layersLeft();
          if (group.isMeant()) {
            start(session.vm(), layers);
          } else {
            restartLater.leave(steps.poolDir(), steps.family(), it);
            session.vm().moved(layers);
          }
        }
      } else if (!group.isMeant()) {
        if (!left.isEmpty()) {
          session.vm().standOn(left);
        }
        if (session.vm().state() == VmState.PAUSED) {
          restartLater.leave(steps.poolDir(), steps.family(), it);
        }
      } else if (!left.isEmpty()) {
        session.vm().restartOn(left);
      } else {
        session.vm().recover(List.of(), false);
      }
    } catch (VmGoneException | NotFoundException e) {
      if (!left.isEmpty()) {
        throw e;
      }
    }
  }

  /// Starts the VM on these layers. If the start fails, it stays off and its definition names them.
  static void start(RunningVm vm, List<NewLayer> layers) throws VmException {
    try {
      vm.restartOn(layers);
    } catch (VmException e) {
      if (vm.state() != VmState.OFF) {
        throw e;
      }
      vm.moved(layers);
    }
  }

  private boolean holdsAnything(LiveGroup group) throws IOException {
    for (LiveGroup.Member member : group.members()) {
      Path next = member.file(context, member.next());
      if (!Files.exists(next)) {
        // The disk has been completed, and its layer merged since.
        return true;
      }
      try (Qcow2Layer layer = LayerFiles.openToInspect(next)) {
        if (FileFacts.holdsAnything(layer)) {
          return true;
        }
      }
    }
    return false;
  }
}
