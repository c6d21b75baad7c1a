// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.drift.LayerHeaders;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.BackingName;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.relocate.Handover;
import io.varve.engine.model.NodeRole;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.internal.Directories;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/// Switches a device from foreign files to a new active layer with the same content, and disposes
/// of those files. The [Handover] is the commit point.
public final class SwitchIntake extends StepListOperation<SwitchIntake.Switched> {
  static final String NAME = "vm-take-in";

  /// @param source the file that the device has
  /// @param old the disk's active layer
  /// @param displaced `old` has a state that the device lacks, and is not deleted
  /// @param keep the name of the snapshot that it then becomes, with the ID `snapshot`
  /// @param written a frozen layer that the guest has written to
  /// @param images the files that the VM must not return to
  /// @param files to delete
  /// @param records of libvirt, to delete
  record Switched(
      String vm,
      String device,
      Path source,
      UUID disk,
      UUID old,
      UUID next,
      @Nullable UUID parent,
      boolean running,
      boolean displaced,
      @Nullable String keep,
      UUID snapshot,
      long when,
      @Nullable UUID written,
      List<Item> images,
      List<Item> files,
      List<Item> records) {}

  /// The journal's lists of text cannot contain spaces.
  record Item(String name) {}

  private final VmConnector connector;

  public SwitchIntake(Context context, Journal journal, VmConnector connector) {
    super(NAME, Switched.class, context, journal);
    this.connector = connector;
  }

  @Override
  public boolean reachesOut() {
    return true;
  }

  /// The new layer is staged. For a running VM, it lacks the content of the top file.
  ///
  /// @param sources keep a stopped VM from starting; they are closed after the switch
  void run(ResolvedDisk disk, VmSession session, Switched it, Closeable sources)
      throws IOException {
    run(
        disk.poolDir(),
        disk.disk().family(),
        it,
        steps -> {
          Handover handover = handover(steps, it);
          steps.closeLater(sources);
          steps.step(
              "publish",
              () -> {
                steps.fence().publish(steps.file(it.next));
                Directories.flush(disk.poolDir().folder());
              });
          if (it.running) {
            steps.step("copy", () -> handover.copy(session, true));
          }
          steps.step("switch", () -> handover.complete(session, it.running));
        });
  }

  private Handover handover(Steps steps, Switched it) {
    return new Handover(
        context,
        steps.poolDir(),
        steps.family(),
        new Handover.Device(it.vm, it.device, it.source, steps.file(it.next)));
  }

  @Override
  protected void list(Steps steps, Switched it) {
    Path next = steps.file(it.next);
    AtomicReference<Handover.Outcome> found = new AtomicReference<>(Handover.Outcome.SWITCHED);
    steps
        .beforeRecovery(() -> found.set(settle(steps, it)))
        .onRollback(
            "undo",
            () -> {
              // After a crash, a VM that was off may have run on the layer, and been defined anew.
              if (Files.exists(next)
                  && (found.get().mayHaveWrittenTarget() || (steps.crashed() && !it.running))) {
                new SetAside(steps.poolDir()).take(next);
              }
              LayerFiles.undo(steps.fence(), next);
            })
        .commitPoint(() ->
            steps.exists(it.next)
                && (found.get() == Handover.Outcome.SWITCHED
                    || Files.notExists(it.source)
                    || LayerUse.isFrozen(steps.poolDir(), it.old)))
        .step("records", () -> forgetRecords(it))
        .step(
            "unlink",
            () -> {
              for (Item file : it.files) {
                ForeignFiles.delete(Path.of(file.name));
              }
            })
        .step("retire", () -> retire(steps, it))
        .commit(() -> {
          UUID written = it.written;
          if (written != null) {
            new OutsideChanges(context, steps.poolDir())
                .recordWrite(context.read(tx -> Layers.require(tx, written)));
          }
          long size = NewImage.of(next).size();
          return tx -> commit(tx, it, size);
        });
  }

  /// After a crash, a revert in libvirt may have taken the VM back to the old files.
  private Handover.Outcome settle(Steps steps, Switched it) throws IOException {
    Handover.Outcome outcome = handover(steps, it).settle(connector);
    Path old = steps.file(it.old);
    if (outcome == Handover.Outcome.SWITCHED && Files.exists(old) && Files.exists(it.source)) {
      try (VmSession session = connector.hypervisor(it.vm)) {
        for (VmDisk device : session.vm().disks()) {
          if (BackingName.chain(device.file()).contains(old.toRealPath())) {
            context
                .config()
                .progress()
                .warning(
                    "VM '%s' has returned to its previous files; its writes in between are in the pool's directory %s"
                        .formatted(it.vm, SetAside.FOLDER));
            return Handover.Outcome.DIVERGED;
          }
        }
      } catch (VmGoneException _) {
        // It has no files.
      }
    }
    return outcome;
  }

  private void forgetRecords(Switched it) throws IOException {
    try (VmSession session = connector.hypervisor(it.vm)) {
      for (Item record : it.records) {
        Objects.requireNonNull(session.vm().storage()).forgetSnapshot(record.name);
      }
    } catch (VmGoneException _) {
      // Its records went with it.
    }
  }

  private static void retire(Steps steps, Switched it) throws IOException {
    Path old = steps.file(it.old);
    String keep = it.keep;
    if (keep != null) {
      if (LayerHeaders.hasSnapshots(old)) {
        try (Qcow2Layer layer = LayerFiles.openActive(old, it.old)) {
          for (InternalSnapshot copied : layer.snapshots().list()) {
            layer.snapshots().delete(copied);
          }
        }
      }
      LayerFiles.relabel(old, it.old, own -> own.asSnapshot(keep, it.snapshot, it.when));
    } else if (it.displaced && Files.exists(old)) {
      new SetAside(steps.poolDir()).take(old);
    } else {
      LayerFiles.undo(steps.fence(), old);
    }
  }

  private static void commit(CatalogTx tx, Switched it, long size) {
    DiskRow disk = Layers.requireDisk(tx, it.disk);
    tx.snapshots(it.disk).stream()
        .filter(row -> row.kind() == SnapshotKind.COMPUTE)
        .forEach(row -> tx.deleteSnapshot(row.id()));
    tx.insert(Layers.newActive(disk, it.next, it.parent, it.when));
    tx.update(disk.withActive(it.next, size).withComputeParent(null));
    if (it.keep == null) {
      tx.deleteLayer(it.old);
    } else {
      tx.update(Layers.require(tx, it.old).withRole(NodeRole.SNAPSHOT, it.when));
      tx.insert(Layers.name(it.snapshot, it.disk, it.keep, it.old, false, it.when));
    }
    it.images.forEach(file -> FormerFiles.add(tx, disk.pool(), it.disk, Path.of(file.name)));
  }
}
