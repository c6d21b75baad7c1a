// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.compute;

import io.varve.engine.NotFoundException;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.snapshot.storage.RevertLive;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.InsideSnapshots;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Reverts the disks of a running VM to compute snapshots, and reboots its guest. The VM pauses the
/// guest and closes the images, which are then reverted offline by [RevertInside]. Finally the VM
/// reopens them.
///
/// Recovery first recovers the offline revert, and then makes the VM reopen the images. If that
/// revert had not started, the guest reboots from the unchanged disks.
public final class RestartInside extends StepListOperation<RestartInside.Restarted> {
  record Restarted(UUID disk, String vm, String device, String file, UUID layer) {
    NewLayer image(PoolDirectory poolDir) {
      VmDisk open = new VmDisk(device, poolDir.file(file), true);
      return new NewLayer(open, open.file(), layer);
    }
  }

  private final VmConnector connector;
  private final RevertInside offline;

  public RestartInside(
      Context context, Journal journal, VmConnector connector, RevertInside offline) {
    super("revert-inside-restart", Restarted.class, context, journal);
    this.connector = connector;
    this.offline = offline;
  }

  /// Reverts the disks. The caller holds the locks of all families, and every image has a snapshot
  /// of that name.
  public void revert(VmSession session, List<LiveDisk> disks, String name) throws IOException {
    // A refusal leaves nothing in the journal.
    InsideSnapshots inside = session.vm().inside();
    List<Journal.Part> parts = new ArrayList<>();
    List<NewLayer> images = new ArrayList<>();
    for (LiveDisk disk : disks) {
      ResolvedDisk found = disk.found();
      LayerRow active = Layers.active(context, found.disk());
      requireUsableSize(session, disk, found.poolDir().file(active), name);
      Restarted it =
          new Restarted(
              found.disk().id(), session.name(), disk.open().device(), active.file(), active.id());
      parts.add(part(found.poolDir(), found.disk().family(), it));
      images.add(it.image(found.poolDir()));
    }
    List<ResolvedDisk> found = disks.stream().map(LiveDisk::found).toList();
    runAll(
        this,
        parts,
        first ->
            first
                .onFailure(session::close)
                .step("let-go", () -> inside.letGo(LiveDisk.open(disks)))
                .step(null, () -> offline.revert(found, name, ReturnFiles.NONE))
                .step("give-back", () -> inside.giveBack(images)));
  }

  private static void requireUsableSize(VmSession session, LiveDisk disk, Path image, String name)
      throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(image)) {
      for (InternalSnapshot snapshot : layer.snapshots().list()) {
        if (snapshot.name().equals(name)) {
          RevertLive.requireUsableSize(session, disk, layer.size(), snapshot.diskSize());
        }
      }
    }
  }

  @Override
  protected void list(Steps steps, Restarted it) {
    steps.beforeRecovery(() -> {
      for (IntentRow row :
          context.read(tx -> tx.intents(steps.poolDir().row().id(), steps.family()))) {
        if (row.verb().equals(offline.name())) {
          journal.recover(steps.poolDir(), row);
        }
      }
    });
    if (steps.recovering()) {
      steps.step(null, () -> giveBack(it, it.image(steps.poolDir())));
    }
    steps.commit(_ -> {});
  }

  private void giveBack(Restarted it, NewLayer image) throws IOException {
    try (VmSession session = connector.writer(it.vm)) {
      session.vm().inside().giveBack(List.of(image));
    } catch (VmGoneException | NotFoundException _) {
      // The VM opens the images in their current state when it is next started.
    }
  }
}
