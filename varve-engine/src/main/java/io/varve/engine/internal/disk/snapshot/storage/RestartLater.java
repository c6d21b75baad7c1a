// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.NotFoundException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.IntentGroup;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmState;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;

/// Starts or resumes a VM that a revert had stopped or paused when Varve was killed.
///
/// The VM's disks are recovered by the next operation on any disk that shares layers with them,
/// which may be a clone in another VM. The caller of that operation does not expect this VM to
/// start, so the start is deferred to an operation that names the disk or the VM.
public final class RestartLater extends StepListOperation<RestartLater.Start> {
  /// @param layer the disk's active layer after the revert, which the VM opens as `device`
  /// @param rolledBack true if the revert was rolled back, so that `layer` is the previous active
  ///   layer
  record Start(UUID disk, UUID layer, String vm, String device, boolean rolledBack) {}

  private final VmConnector connector;

  public RestartLater(Context context, Journal journal, VmConnector connector) {
    super("revert-live-start", Start.class, context, journal);
    this.connector = connector;
  }

  @Override
  public boolean waitsForItsOwn() {
    return true;
  }

  /// Journals the deferred start. Call it before the disk's intent is deleted, because nothing else
  /// records the VM after that.
  void leave(PoolDirectory poolDir, UUID family, RevertLive.Reverted it) throws IOException {
    leave(poolDir, family, new Start(it.disk(), it.next(), it.vm(), it.device(), false));
  }

  /// Journals the deferred start for a disk whose revert is about to be rolled back.
  void leaveRolledBack(IntentGroup.Left disk) throws IOException {
    Args args = disk.args();
    leave(
        disk.poolDir(),
        disk.row().family(),
        new Start(args.id("disk"), args.id("old"), args.text("vm"), args.text("device"), true));
  }

  @Override
  protected void list(Steps steps, Start it) {
    steps
        .step(null, () -> start(steps.poolDir(), it))
        .commit(tx ->
            tx.pools().stream()
                .flatMap(pool -> tx.intents(pool.id()).stream())
                .filter(row -> row.verb().equals(name()))
                .filter(row -> it.vm.equals(Args.decode(row.args()).text("vm")))
                .toList()
                .forEach(row -> tx.deleteIntent(row.id())));
  }

  private void start(PoolDirectory poolDir, Start it) throws IOException {
    try (VmSession session = connector.writer(it.vm)) {
      VmState state = session.vm().state();
      if (state == VmState.PAUSED) {
        session.vm().recover(List.of(), false);
      }
      if (state == VmState.OFF && isAsReverted(poolDir, it)) {
        Path file = poolDir.file(PoolDirectory.fileName(it.layer));
        VmDisk disk = new VmDisk(it.device, file, true);
        RevertLive.start(session.vm(), List.of(new NewLayer(disk, file, it.layer)));
      }
    } catch (VmGoneException | NotFoundException _) {
      // The VM is gone or no longer registered, so starting it is up to its user.
    }
  }

  /// False if the disk has another active layer now, or if the VM has written to the new layer
  /// since the revert.
  private boolean isAsReverted(PoolDirectory poolDir, Start it) throws IOException {
    DiskRow disk = context.read(tx -> tx.disk(it.disk)).orElse(null);
    if (disk == null || !it.layer.equals(disk.activeLayer())) {
      return false;
    }
    try (Qcow2Layer opened =
        LayerFiles.openToInspect(poolDir.file(PoolDirectory.fileName(it.layer)))) {
      return it.rolledBack || !FileFacts.holdsAnything(opened);
    }
  }
}
