// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmStorage;
import io.varve.image.op.Progress;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;

/// Makes a running libvirt VM reopen the backing chain of a disk, which closes the merged files.
///
/// libvirt does that only at the pivot of a block copy. So the active layer is copied to a sibling,
/// which replaces it. The [Handover] is the commit point.
public final class ReopenChain extends StepListOperation<ReopenChain.Reopened> {
  public static final String NAME = "chain-reopen";
  private static final long CATCH_UP_BYTES = 4L << 30;

  /// @param layer the active layer
  /// @param next its replacement
  record Reopened(UUID disk, UUID layer, UUID next, String vm, String device) {}

  private final VmConnector connector;

  public ReopenChain(Context context, Journal journal, VmConnector connector) {
    super(NAME, Reopened.class, context, journal);
    this.connector = connector;
  }

  /// The caller holds the family's lock, and has called [#requirePossible].
  public void reopen(VmSession session, ResolvedDisk found, String device) throws IOException {
    PoolDirectory poolDir = found.poolDir();
    DiskRow disk = found.disk();
    Path active = poolDir.file(Layers.active(context, disk));
    FreeSpaceGuard space = FreeSpaceGuard.in(context, poolDir.folder());
    // It frees more than it takes, so it may use the reserve.
    new FreeSpaceGuard(space.folder(), space.free(), 0)
        .require("a copy of the active layer", Files.size(active));
    Reopened it =
        new Reopened(disk.id(), disk.activeLayer(), context.newId(), session.name(), device);
    run(
        poolDir,
        disk.family(),
        it,
        steps -> {
          Handover handover = handover(steps, it);
          steps
              .onFailure(session::close)
              .step(
                  "sibling",
                  () ->
                      CopyTarget.create(
                          steps.fence(), steps.file(it.next), it.next, active, it.layer))
              .step("copy", () -> handover.copy(session, true, bounded(disk, Files.size(active))))
              .step("switch", () -> handover.complete(session, true));
        });
  }

  /// Aborts if the guest writes faster than QEMU copies, because the family is locked meanwhile.
  private Progress bounded(DiskRow disk, long layerBytes) {
    Progress progress = context.progress("refresh " + disk.name());
    return (done, total) -> {
      if (done > 2 * layerBytes + CATCH_UP_BYTES) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "the block copy does not catch up with the guest's writes",
            "Try again when the guest writes less.");
      }
      progress.advance(done, total);
    };
  }

  /// @throws BusyException if the disk cannot be switched safely now
  public static void requirePossible(VmSession session, String device, Path active)
      throws IOException {
    VmStorage storage = Objects.requireNonNull(session.vm().storage());
    for (VmStorage.Drive drive : storage.drives()) {
      String name = drive.disk().device();
      String obstacle = drive.obstacle();
      boolean own = name.equals(device);
      if (own && obstacle != null && !obstacle.equals(VmStorage.Drive.NOT_STORED)) {
        throw new BusyException(
            ProblemCode.BUSY,
            "%s is %s".formatted(name, obstacle),
            "The space returns when the VM closes the disk.");
      }
      if (own ? storage.hasBlockJob(name) : storage.copyOf(name) != null) {
        throw new BusyException(
            ProblemCode.BUSY,
            name + " has a backup or another block job in progress",
            "Wait until it has ended.");
      }
    }
    String unsupported = storage.copyObstacle(device);
    if (unsupported != null) {
      throw new BusyException(
          ProblemCode.BUSY,
          device + " " + unsupported,
          "The space returns when the VM is shut down.");
    }
    try (Qcow2Layer layer = LayerFiles.openToInspect(active)) {
      if (layer.info().snapshots() > 0) {
        throw new BusyException(
            ProblemCode.BUSY,
            "a copy of the active layer would lack its compute snapshots",
            "The space returns when the VM is shut down.");
      }
    }
  }

  private Handover handover(Steps steps, Reopened it) {
    return new Handover(
        context,
        steps.poolDir(),
        steps.family(),
        new Handover.Device(it.vm, it.device, steps.file(it.layer), steps.file(it.next)),
        steps.fence());
  }

  @Override
  protected void list(Steps steps, Reopened it) {
    Handover handover = handover(steps, it);
    Path old = steps.file(it.layer);
    Path next = steps.file(it.next);
    AtomicReference<Handover.Outcome> found = new AtomicReference<>(Handover.Outcome.SWITCHED);
    steps
        .beforeRecovery(() -> found.set(handover.settle(connector)))
        .onRollback(
            "undo",
            () -> {
              if (found.get().mayHaveWrittenTarget()
                  && handover.hasBegunPivot()
                  && Files.exists(next)) {
                new SetAside(steps.poolDir()).take(next);
              }
              LayerFiles.undo(steps.fence(), next);
            })
        .commitPoint(() ->
            (found.get() == Handover.Outcome.SWITCHED || Files.notExists(old))
                && steps.exists(it.next))
        .step("unlink", () -> LayerFiles.undo(steps.fence(), old))
        .commit(tx -> replaceRow(tx, it));
  }

  private static void replaceRow(CatalogTx tx, Reopened it) {
    LayerRow old = Layers.require(tx, it.layer);
    DiskRow disk = Layers.requireDisk(tx, it.disk);
    tx.insert(
        new LayerRow(
            it.next,
            old.pool(),
            old.family(),
            old.disk(),
            old.parent(),
            old.role(),
            PoolDirectory.fileName(it.next),
            old.createdMillis(),
            0,
            0));
    tx.update(disk.withActive(it.next, disk.size()));
    tx.deleteLayer(it.layer);
  }
}
