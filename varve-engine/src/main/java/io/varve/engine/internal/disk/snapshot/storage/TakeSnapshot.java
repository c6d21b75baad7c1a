// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.open.LayerUse;
import io.varve.engine.internal.access.open.NewImage;
import io.varve.engine.internal.access.open.OldLayer;
import io.varve.engine.internal.store.journal.IntentGroup;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.SnapshotWatches;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.CloseQuietly;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolAccess;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.StateSource;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Standing;
import io.varve.engine.model.NodeRole;
import io.varve.engine.text.Count;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Info;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Takes a storage snapshot. The overlay is created first. One sector write then records the
/// snapshot in the old layer's header and seals it (ADR 25), which is the commit point. Finally the
/// file loses its write permission and is added to the chain index.
///
/// After a crash, a VM may have been started with the old layer. Recovery completes the snapshot
/// only if the seal and the image locks show that none was. Otherwise it deletes the overlay and
/// makes the layer active again.
public final class TakeSnapshot extends StepListOperation<TakeSnapshot.Taken> {
  /// @param layer the active layer, which becomes the snapshot
  /// @param next the new active layer
  /// @param group all disks of the operation, encoded by [LiveGroup]; null for one disk
  /// @param remark see [PendingRemark#encode]
  /// @param state the id of the VM state; null for one disk
  record Taken(
      UUID disk,
      UUID layer,
      UUID next,
      UUID snapshot,
      String name,
      boolean automatic,
      long when,
      @Nullable String group,
      @Nullable String remark,
      @Nullable UUID state) {
    private Taken with(String all, UUID vmState) {
      return new Taken(disk, layer, next, snapshot, name, automatic, when, all, remark, vmState);
    }

    VarveIdentity label(VarveIdentity own) {
      return own.asSnapshot(name, snapshot, when);
    }
  }

  private final Definitions definitions;

  public TakeSnapshot(Context context, Journal journal, Definitions definitions) {
    super("snapshot-create", Taken.class, context, journal);
    this.definitions = definitions;
  }

  /// A disk whose active layer is open and locked against other writers.
  private record Ready(ResolvedDisk found, Qcow2Layer layer, Standing standing, Taken taken) {
    void overlay(Steps steps) {
      steps
          .step(
              "overlay",
              () -> {
                makeOverlay(found.poolDir(), layer, found.disk(), taken);
                Directories.flush(found.poolDir().folder());
              })
          .step(null, standing::require);
    }

    void freeze(Steps steps) {
      steps.step(
          "freeze",
          () -> layer.setIdentity(taken.label(LayerFiles.requireLayer(layer, taken.layer))));
    }
  }

  private <T> T ready(
      ResolvedDisk found, String name, PendingRemark remark, CloseQuietly.Work<Ready, T> taking)
      throws IOException {
    PoolDirectory poolDir = found.poolDir();
    LayerRow active = Layers.active(context, found.disk());
    return CloseQuietly.by(
        LayerFiles.openActive(poolDir.file(active), active.id()),
        layer -> {
          PoolAccess.requireFreezable(poolDir.file(active));
          Standing standing = Standing.of(context, poolDir, active);
          requireNoComputeSnapshots(layer.info(), found.address());
          Taken taken =
              new Taken(
                  found.disk().id(),
                  active.id(),
                  context.newId(),
                  context.newId(),
                  name,
                  remark.isIncidental(),
                  Timestamps.next(remark.instant().orElseGet(context::now), active.createdMillis()),
                  null,
                  remark.encode(),
                  null);
          return taking.run(new Ready(found, layer, standing, taken));
        });
  }

  /// Takes a snapshot with an unused name, and returns its ID. The caller holds the family's lock.
  public UUID take(ResolvedDisk found, String name, PendingRemark remark) throws IOException {
    return ready(
        found,
        name,
        remark,
        ready -> {
          run(
              found.poolDir(),
              found.disk().family(),
              ready.taken,
              steps -> {
                ready.overlay(steps);
                ready.freeze(steps);
              });
          return ready.taken.snapshot;
        });
  }

  /// Atomically takes a snapshot of each disk, with an unused name. The caller holds the locks of
  /// all families.
  public void takeAll(
      List<ResolvedDisk> disks, String name, PendingRemark remark, StateSource source)
      throws IOException {
    takeAll(disks, name, remark, source, () -> {});
  }

  /// @param whileLocked runs before the commit point, while no VM can open the disks
  public void takeAll(
      List<ResolvedDisk> disks,
      String name,
      PendingRemark remark,
      StateSource source,
      Steps.Work whileLocked)
      throws IOException {
    takeAll(disks, new ArrayList<>(), name, remark, source, whileLocked);
  }

  private boolean takeAll(
      List<ResolvedDisk> disks,
      List<Ready> open,
      String name,
      PendingRemark remark,
      StateSource source,
      Steps.Work whileLocked)
      throws IOException {
    if (open.size() < disks.size()) {
      return ready(
          disks.get(open.size()),
          name,
          remark,
          ready -> {
            open.add(ready);
            return takeAll(disks, open, name, remark, source, whileLocked);
          });
    }
    String group =
        LiveGroup.Member.encode(
            open.stream()
                .map(each ->
                    new LiveGroup.Member(
                        each.found.poolDir().row().id(), each.taken.layer, each.taken.next))
                .toList());
    UUID state = context.newId();
    List<UUID> snapshots = open.stream().map(each -> each.taken.snapshot).toList();
    long when = open.stream().mapToLong(each -> each.taken.when).max().orElseThrow();
    runAll(
        together(),
        open.stream()
            .map(each ->
                part(
                    each.found.poolDir(),
                    each.found.disk().family(),
                    each.taken.with(group, state)))
            .toList(),
        steps -> {
          steps.step(null, () -> source.begin(state, snapshots, when));
          open.forEach(each -> each.overlay(steps));
          steps.step(null, whileLocked);
          open.forEach(each -> each.freeze(steps));
          // The commit point follows the freezes, because only a seal reveals later writes.
          steps.step(null, () -> steps.group().decide(true, IntentGroup.Left::args));
        });
    return true;
  }

  /// A rollback reactivates the old layer before it deletes the overlay, so that the disk always
  /// has an active layer.
  @Override
  protected void list(Steps steps, Taken it) {
    steps
        .onRollback(null, () -> new LiveGroup(context, steps).discardState(it.state))
        .unlessUsed(() -> LayerUse.hasGoneOn(steps.poolDir(), it.next))
        .onRollback("undo", () -> LayerFiles.undo(steps.fence(), steps.file(it.next)))
        .onRollback(null, () -> definitions.replace(steps.poolDir(), it.disk, it.next, it.layer))
        .onRollback("thaw", () -> OldLayer.thaw(steps.file(it.layer), it.layer))
        .commitPoint(() ->
            it.group == null
                ? isIntact(steps.poolDir(), it.layer, it.snapshot)
                : areTaken(steps, it));
    if (steps.recovering()) {
      // Earlier releases reached the commit point of several disks before they froze them.
      steps.step(null, () -> LayerFiles.relabel(steps.file(it.layer), it.layer, it::label));
    }
    steps.step(null, () -> new LiveGroup(context, steps).completeState(it.state));
    steps.step(null, () -> definitions.replace(steps.poolDir(), it.disk, it.layer, it.next));
    end(steps, it, () -> NewImage.of(steps.file(it.next)).size());
  }

  /// Returns the virtual size of the disk.
  interface Size {
    long get() throws IOException;
  }

  /// Adds the final steps, which run once the old layer's header names the snapshot.
  Steps end(Steps steps, Taken it, Size ofDisk) {
    return steps
        .step("protect", () -> LayerFiles.protect(steps.file(it.layer)))
        .commit(() -> {
          long size = ofDisk.get();
          Consumer<CatalogTx> watch =
              new SnapshotWatches(context, steps.poolDir()).start(it.snapshot, it.layer);
          return tx -> {
            commit(tx, it, size);
            watch.accept(tx);
          };
        })
        .frozen(it.layer);
  }

  private static void commit(CatalogTx tx, Taken it, long size) {
    LayerRow active = Layers.require(tx, it.layer);
    DiskRow disk = Layers.requireDisk(tx, it.disk);
    tx.update(active.withRole(NodeRole.SNAPSHOT, it.when));
    tx.insert(Layers.newActive(disk, it.next, active.id(), it.when));
    tx.update(disk.withActive(it.next, size));
    tx.insert(Layers.name(it.snapshot, disk.id(), it.name, active.id(), it.automatic, it.when));
    PendingRemark.commit(tx, it.remark, disk, it.snapshot, it.name);
  }

  /// True if the layer is this snapshot, and provably has not been written since. Version 2 of
  /// qcow2 has no seal, and therefore no such proof.
  private static boolean isIntact(PoolDirectory poolDir, UUID id, UUID snapshot)
      throws IOException {
    Path file = poolDir.file(PoolDirectory.fileName(id));
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      return snapshot.equals(LayerFiles.requireLayer(layer, id).snapshotId())
          && layer.info().version() >= 3
          && !isModified(file, layer);
    }
  }

  private static boolean isModified(Path file, Qcow2Layer layer) throws IOException {
    return layer.isWorkedWith() || ImageUse.of(file).written();
  }

  /// Until the first disk is finished, one layer that is not intact rolls all disks back. After
  /// that, only a disk whose own layer was modified is rolled back.
  private static boolean areTaken(Steps steps, Taken it) throws IOException {
    IntentGroup group = steps.group();
    List<IntentGroup.Left> left = group.left();
    if (left.size() == steps.args().list("group").size() && !canCompleteAll(left)) {
      group.decide(false, IntentGroup.Left::args);
    }
    if (!group.goesForward(_ -> false)) {
      return false;
    }

    Path file = steps.file(it.layer);
    try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
      return !isModified(file, layer) || LayerUse.hasGoneOn(steps.poolDir(), it.next);
    }
  }

  /// A used overlay must be kept, whatever has happened to the old layers. The files of a pool that
  /// is not mounted are checked when their own disk is recovered.
  private static boolean canCompleteAll(List<IntentGroup.Left> disks) throws IOException {
    boolean intact = true;
    for (IntentGroup.Left disk : disks) {
      UUID layer = disk.args().id("layer");
      if (LayerUse.hasGoneOn(disk.poolDir(), disk.args().id("next"))) {
        return true;
      }
      if (Files.exists(disk.poolDir().file(PoolDirectory.fileName(layer)))) {
        intact &= isIntact(disk.poolDir(), layer, disk.args().id("snapshot"));
      }
    }
    return intact;
  }

  static void requireNoComputeSnapshots(Qcow2Info info, String address) {
    if (info.snapshots() > 0) {
      throw new RefusedException(
          ProblemCode.HAS_COMPUTE_SNAPSHOTS,
          "disk '"
              + address
              + "' holds "
              + Count.of(info.snapshots(), "compute snapshot")
              + ", which a storage snapshot would leave behind in a frozen layer",
          cureOfComputeSnapshots(info, address));
    }
  }

  /// Suggests an import only for an image without a backing file, because it accepts no other.
  private static String cureOfComputeSnapshots(Qcow2Info info, String address) {
    String delete =
        "Delete them if you no longer need them: varve snapshot delete %s@NAME".formatted(address);
    return info.backing().isEmpty()
        ? delete
            + ". Or import the image as another disk, which converts them to storage snapshots,"
            + " while"
            + " its VM is off: varve disk import POOL/NEW-NAME \"$(varve disk path %s)\"."
                .formatted(address)
        : delete + ".";
  }

  /// Creates the overlay. Its name is durable once the folder is flushed.
  private static void makeOverlay(PoolDirectory poolDir, Qcow2Layer old, DiskRow disk, Taken it)
      throws IOException {
    Path file = poolDir.file(PoolDirectory.fileName(it.next));
    Path replaced = poolDir.file(PoolDirectory.fileName(it.layer));
    Fence fence = Fence.of(poolDir, disk.family());
    LayerFiles.make(fence, file, overlay(poolDir, old.info(), disk, it), replaced, old);
  }

  /// The creation options of the overlay.
  static Qcow2CreateOptions overlay(PoolDirectory poolDir, Qcow2Info info, DiskRow disk, Taken it)
      throws IOException {
    VarveIdentity own = VarveIdentity.active(it.next, it.layer, disk.id(), disk.name(), it.when);
    return Overlays.on(poolDir, info, PoolDirectory.fileName(it.layer), own);
  }
}
