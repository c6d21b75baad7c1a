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
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.journal.IntentGroup;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.PartialRevert;
import io.varve.engine.internal.store.journal.SnapshotWatches;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.CloseQuietly;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.SetAside;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.state.ReturnFiles;
import io.varve.engine.internal.store.state.StateFolder;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Standing;
import io.varve.engine.model.NodeRole;
import io.varve.engine.text.Count;
import io.varve.image.CorruptImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Reverts a disk to a storage snapshot: it gets an empty overlay on the snapshot's layer. The old
/// active layer is then kept as a snapshot, or deleted.
///
/// Recovery completes the revert if the overlay exists and no VM can have written to the old layer.
/// Otherwise it deletes the overlay. Only the old layers of a group are watched for writes, because
/// a single disk can always be rolled back while its old layer is active.
public final class RevertDisk extends StepListOperation<RevertDisk.Reverted> {
  /// @param old the previous active layer; null if it is missing
  /// @param next the new active layer
  /// @param keep the name of the snapshot that preserves the current state, with the ID `snapshot`;
  ///   null to discard that state
  /// @param remark of that snapshot; see [PendingRemark#encode]
  /// @param stamp see [OldLayer#watch]; null if the old layer is missing or destroyed
  record Reverted(
      UUID disk,
      @Nullable UUID old,
      UUID target,
      UUID next,
      @Nullable String keep,
      @Nullable UUID snapshot,
      long when,
      @Nullable String remark,
      @Nullable String stamp) {}

  private final Definitions definitions;

  public RevertDisk(Context context, Journal journal, Definitions definitions) {
    super("snapshot-revert", Reverted.class, context, journal);
    this.definitions = definitions;
  }

  @Override
  public boolean recoversAllDisks() {
    return true;
  }

  /// Reverts one disk. The caller holds the family's lock, and `keepAs` is an unused name.
  public void revert(ResolvedDisk found, LayerRow target, @Nullable String keepAs)
      throws IOException {
    revert(found, target, keepAs, PendingRemark.NONE);
  }

  /// The same, with a remark for the snapshot `keepAs`.
  public void revert(
      ResolvedDisk found, LayerRow target, @Nullable String keepAs, PendingRemark remark)
      throws IOException {
    PoolDirectory poolDir = found.poolDir();
    Reverted it = prepare(found, target, keepAs, remark, false);
    definitions.renewGenerationIds(List.of(found));
    run(
        poolDir,
        found.disk().family(),
        it,
        steps ->
            steps.step(
                "overlay",
                () -> {
                  shareReserves(List.of(found));
                  makeOverlay(poolDir, found.disk(), target, it);
                  Directories.flush(poolDir.folder());
                }));
  }

  /// Checks that the disk can be reverted, and returns the intent.
  private Reverted prepare(
      ResolvedDisk found,
      LayerRow target,
      @Nullable String keepAs,
      PendingRemark remark,
      boolean inGroup)
      throws IOException {
    DiskRow disk = found.disk();
    PoolDirectory poolDir = found.poolDir();
    Standing.require(context, poolDir, target);
    LayerRow old = context.read(tx -> tx.layer(disk.activeLayer())).orElse(null);
    long when = context.now();
    if (old != null) {
      when = Timestamps.next(when, old.createdMillis());
      if (keepAs == null && isDestroyed(poolDir.file(old))) {
        LayerFiles.claim(poolDir.file(old)).close();
      } else {
        requireRevertible(poolDir, old, found.address());
      }
      if (keepAs == null) {
        UnknownReaders.of(context, poolDir).requireNone(List.of(old));
      }
    } else if (keepAs != null) {
      Layers.active(context, disk);
    }
    return new Reverted(
        disk.id(),
        old == null ? null : old.id(),
        target.id(),
        context.newId(),
        keepAs,
        keepAs == null ? null : context.newId(),
        when,
        remark.encode(),
        old == null || !Files.exists(poolDir.file(old)) || isDestroyed(poolDir.file(old))
            ? null
            : inGroup ? OldLayer.watch(poolDir.file(old)) : OldLayer.UNWATCHED);
  }

  /// Reverts several disks atomically. The caller holds the locks of all their families.
  ///
  /// @param targets the layer of each disk's snapshot, in the order of the disks. With `keepAs`, a
  ///   disk's target may be its active layer: it gets that snapshot, and keeps its content
  /// @param files the VM's auxiliary files, which are reverted with the disks
  public void revertAll(
      List<ResolvedDisk> disks,
      List<LayerRow> targets,
      @Nullable String keepAs,
      PendingRemark remark,
      ReturnFiles files)
      throws IOException {
    List<Journal.Part> parts = new ArrayList<>();
    List<Reverted> all = new ArrayList<>();
    List<LiveGroup.Member> group = new ArrayList<>();
    for (int i = 0; i < disks.size(); i++) {
      ResolvedDisk found = disks.get(i);
      Reverted it = prepare(found, targets.get(i), keepAs, remark, true);
      UUID old = Layers.active(context, found.disk()).id();
      group.add(new LiveGroup.Member(found.poolDir().row().id(), old, it.next));
      parts.add(part(found.poolDir(), found.disk().family(), it));
      all.add(it);
    }
    definitions.renewGenerationIds(disks);
    UUID state = context.newId();
    String members = LiveGroup.Member.encode(group);
    parts.forEach(part -> files.note(part.args().with("group", members), state));
    runAll(
        together(),
        parts,
        steps ->
            steps
                .step(null, () -> shareReserves(disks))
                .step("files", () -> files.prepare(parts))
                .step(
                    "overlay",
                    () -> {
                      for (int i = 0; i < disks.size(); i++) {
                        ResolvedDisk found = disks.get(i);
                        makeOverlay(found.poolDir(), found.disk(), targets.get(i), all.get(i));
                        Directories.flush(found.poolDir().folder());
                      }
                    })
                .step(null, () -> new LiveGroup(context, steps).decide()));
  }

  /// On a full file system, the overlays take their space from the reserve of the metadata log. The
  /// old layers cannot provide it, because a crash must leave them intact until the commit point.
  void shareReserves(List<ResolvedDisk> disks) throws IOException {
    for (PoolDirectory poolDir : disks.stream().map(ResolvedDisk::poolDir).distinct().toList()) {
      context.rows().shareReserve(poolDir);
    }
  }

  /// The folder that stores the VM's state from before the revert, in the pool of the first disk.
  private StateFolder folder(Steps steps) {
    return new LiveGroup(context, steps).stateFolder();
  }

  /// Must run before the intents are deleted, because nothing would repeat it after a later crash.
  private void finishVmFiles(Steps steps) throws IOException {
    ReturnFiles.finish(steps.args());
    UUID state = steps.args().idOrNull("state");
    if (state != null) {
      folder(steps).completeAfterCrash(state);
    }
  }

  /// True if all disks of the group can be reverted: their overlays exist, and no VM can have
  /// written to an old layer since. Always true for a single disk.
  private boolean canCompleteAll(Steps steps) throws IOException {
    if (steps.args().textOrNull("group") == null) {
      return true;
    }
    LiveGroup group = new LiveGroup(context, steps);
    Steps.Condition complete =
        () -> {
          for (IntentGroup.Left each : group.left()) {
            UUID next = each.args().id("next");
            if (!LayerFiles.isLayer(each.poolDir().file(PoolDirectory.fileName(next)), next)
                || mayHaveBeenWritten(each.poolDir(), each.args())) {
              return false;
            }
          }
          return true;
        };
    if (steps.crashed() && group.switched(complete)) {
      group.reconsider(complete);
    }
    return group.switched(complete);
  }

  /// In a group, this happens only after another disk has been reverted.
  private boolean staysOnOldLayer(Steps steps, Reverted it) throws IOException {
    boolean written = mayHaveBeenWritten(steps.poolDir(), steps.args());
    if (written && steps.args().textOrNull("group") != null) {
      PartialRevert.warn(context, it.disk);
    }
    return written;
  }

  /// Refuses if the old layer is in use, or contains compute snapshots that would be lost. A
  /// missing file does not prevent the revert. The caller handles a file that is no longer an
  /// image.
  private static void requireRevertible(PoolDirectory poolDir, LayerRow old, String address)
      throws IOException {
    Path file = poolDir.file(old);
    if (!Files.exists(file)) {
      return;
    }
    try (Qcow2Layer layer = LayerFiles.openActive(file, old.id())) {
      requireNoComputeSnapshots(layer, address);
    }
  }

  /// Refuses an active layer whose compute snapshots a revert would lose. It may be in use.
  public static void requireNoComputeSnapshots(Path file, String address) throws IOException {
    if (Files.exists(file) && !isDestroyed(file)) {
      try (Qcow2Layer layer = LayerFiles.openToInspect(file)) {
        requireNoComputeSnapshots(layer, address);
      }
    }
  }

  private static void requireNoComputeSnapshots(Qcow2Layer layer, String address)
      throws IOException {
    int held = layer.info().snapshots();
    if (held > 0) {
      throw new RefusedException(
          ProblemCode.HAS_COMPUTE_SNAPSHOTS,
          "disk '"
              + address
              + "' holds "
              + Count.of(held, "compute snapshot")
              + ", which would be lost",
          "Delete them first, or revert to one of them.");
    }
  }

  /// Creates the new active layer. Its name is durable once the folder is flushed.
  static Path makeOverlay(PoolDirectory poolDir, DiskRow disk, LayerRow target, Reverted it)
      throws IOException {
    Path file = poolDir.file(PoolDirectory.fileName(it.next));
    VarveIdentity own = VarveIdentity.active(it.next, target.id(), disk.id(), disk.name(), it.when);
    try (Qcow2Layer base = LayerFiles.openToInspect(poolDir.file(target))) {
      LayerFiles.requireLayer(base, target.id());
      Qcow2CreateOptions options = Overlays.on(poolDir, base.info(), target.file(), own);
      Path replaced = it.old == null ? file : poolDir.file(PoolDirectory.fileName(it.old));
      Fence fence = Fence.of(poolDir, disk.family());
      LayerFiles.make(fence, file, options, Files.exists(replaced) ? replaced : null, null);
    }
    return file;
  }

  /// Adds the steps that follow the switch to the new layer.
  Steps end(Steps steps, Reverted it, Steps.Work beforeCommit) {
    UUID old = it.old;
    if (old != null && it.keep == null) {
      steps.step(null, () -> setAsideIfDestroyed(steps.poolDir(), steps.file(old)));
      steps.unlink("drop", steps.file(old), old, true);
    } else if (old != null) {
      steps.step("keep", () -> keep(steps.file(old), old, it));
    }
    steps.step(null, beforeCommit);
    steps.commit(() -> {
      long size = NewImage.of(steps.file(it.next)).size();
      Consumer<CatalogTx> watch =
          old == null || it.keep == null
              ? _ -> {}
              : new SnapshotWatches(context, steps.poolDir()).start(id(it), old);
      return tx -> {
        commit(tx, it, size);
        watch.accept(tx);
      };
    });
    return old != null && it.keep != null ? steps.frozen(old) : steps;
  }

  /// True if a file exists and is no longer an image, so that no VM can have started on it.
  private static boolean isDestroyed(Path file) throws IOException {
    try {
      if (Files.isRegularFile(file)) {
        LayerFiles.openToInspect(file).close();
      }
      return false;
    } catch (CorruptImageException | WrongFormatException _) {
      return true;
    }
  }

  /// Keeps a destroyed layer's file, because its data may still be recoverable by hand.
  private void setAsideIfDestroyed(PoolDirectory poolDir, Path file) throws IOException {
    if (isDestroyed(file)) {
      new SetAside(poolDir).take(file);
      context
          .config()
          .progress()
          .warning(
              "the damaged layer %s was moved to %s"
                  .formatted(file.getFileName(), poolDir.root().resolve(SetAside.FOLDER)));
    }
  }

  private static void keep(Path file, UUID old, Reverted it) throws IOException {
    CloseQuietly.by(
        LayerFiles.openFrozen(file, old),
        layer -> {
          VarveIdentity own = LayerFiles.requireLayer(layer, old);
          if (own.role() == VarveIdentity.Role.ACTIVE) {
            layer.setIdentity(own.asSnapshot(name(it), id(it), it.when));
          }
          return true;
        });
    LayerFiles.freeze(file);
  }

  private static String name(Reverted it) {
    return Objects.requireNonNull(it.keep);
  }

  private static UUID id(Reverted it) {
    return Objects.requireNonNull(it.snapshot);
  }

  private static void commit(CatalogTx tx, Reverted it, long size) {
    DiskRow disk = Layers.requireDisk(tx, it.disk);
    if (it.old != null && it.keep == null) {
      tx.deleteLayer(it.old);
    } else if (it.old != null) {
      tx.update(Layers.require(tx, it.old).withRole(NodeRole.SNAPSHOT, it.when));
      tx.insert(Layers.name(id(it), disk.id(), name(it), it.old, false, it.when));
      PendingRemark.commit(tx, it.remark, disk, id(it), name(it));
    }
    tx.insert(Layers.newActive(disk, it.next, it.target, it.when));
    tx.update(disk.withActive(it.next, size));
  }

  /// True if a VM may have written to the old layer after a crash. Those writes must not be lost.
  private static boolean mayHaveBeenWritten(PoolDirectory poolDir, Args args) throws IOException {
    UUID old = args.idOrNull("old");
    return old != null
        && !isDestroyed(poolDir.file(PoolDirectory.fileName(old)))
        && OldLayer.mayBeWritten(
            poolDir.file(PoolDirectory.fileName(old)), args.textOrNull("stamp"));
  }

  /// True if the old layer is a snapshot and the overlay is gone. Only later operations leave this
  /// state, because a rollback reactivates the old layer before it deletes the overlay.
  private static boolean isSuperseded(Steps steps, Reverted it) throws IOException {
    return it.old != null && !steps.exists(it.next) && LayerUse.isFrozen(steps.poolDir(), it.old);
  }

  @Override
  protected void list(Steps steps, Reverted it) {
    steps
        .unlessUsed(() -> LayerUse.hasGoneOn(steps.poolDir(), it.next) || isSuperseded(steps, it))
        .onRollback(null, () -> LayerFiles.undo(steps.fence(), steps.file(it.next)))
        .onRollback(null, () -> rollBackVmFiles(steps))
        .onRollback(
            null,
            () -> {
              if (it.old != null && steps.exists(it.old) && !isDestroyed(steps.file(it.old))) {
                OldLayer.thaw(steps.file(it.old), it.old);
                definitions.replace(steps.poolDir(), it.disk, it.next, it.old);
              }
            })
        .commitPoint(() ->
            // Evaluated first, because it also records the decision for the other disks.
            canCompleteAll(steps)
                && LayerFiles.isLayer(steps.file(it.next), it.next)
                && !staysOnOldLayer(steps, it))
        .step("return", () -> finishVmFiles(steps));
    end(
        steps,
        it,
        () -> {
          if (it.old != null) {
            definitions.replace(steps.poolDir(), it.disk, it.old, it.next);
          }
        });
  }

  private void rollBackVmFiles(Steps steps) throws IOException {
    ReturnFiles.undo(steps.args());
    UUID state = steps.args().idOrNull("state");
    if (state != null && !canCompleteAll(steps)) {
      folder(steps).discard(state);
    }
  }
}
