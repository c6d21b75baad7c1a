// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.DamagedException;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.journal.RevertTargets;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Standing;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Undo;
import io.varve.image.CorruptImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.format.DateTimeFormatter;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Decides whether a revert keeps the state that it replaces, if the caller has neither named nor
/// discarded it.
///
/// That state is an ordinary snapshot with the origin [RemarkRow.Origin#REVERT] and an expiry time,
/// so an undo is a revert. Keeping it must not make a revert fail: every reason against it is found
/// here, before anything changes, and the preview shows it.
public record UndoSnapshots(Context context, VmConnector connector, SnapshotViews views) {
  private static final DateTimeFormatter NAME = DateTimeFormatter.ofPattern("'before-revert-'HHmm");

  /// Plans the undo of a revert of one disk.
  Undo plan(ResolvedDisk disk, String target, boolean compute) throws IOException {
    String unchanged = unchangedSince(disk, target);
    if (unchanged != null) {
      return unchanged.equals(target) ? Undo.NONE : Undo.unchangedSince(unchanged);
    }
    String obstacle = obstacle(List.of(disk), compute);
    if (obstacle == null && compute && ImageUse.of(activeFile(disk)).written()) {
      obstacle =
          "a VM is running on %s, and only 'varve vm revert' keeps its memory"
              .formatted(disk.address());
    }
    return obstacle == null ? Undo.keptAs(freeName(List.of(disk))) : Undo.impossible(obstacle);
  }

  /// The snapshot that the disk equals; null if it has changed, or is damaged. Apart from the
  /// revert's target, one that upkeep may delete does not count, because the state would go with
  /// it.
  public @Nullable String unchangedSince(ResolvedDisk disk, String target) throws IOException {
    if (damage(disk) != null) {
      return null;
    }
    try {
      if (!DiskChanges.isUnchanged(context, disk)) {
        return null;
      }
    } catch (NoSuchFileException | CorruptImageException | WrongFormatException _) {
      // A layer below the active one is damaged. Keeping the state loses nothing.
      return null;
    }
    return views.list(disk).stream()
        .filter(SnapshotView::current)
        .reduce((_, last) -> last)
        .filter(view -> view.name().equals(target) || isPermanent(disk, view))
        .map(SnapshotView::name)
        .orElse(null);
  }

  private boolean isPermanent(ResolvedDisk disk, SnapshotView view) {
    RemarkRow remark = context.read(tx -> RemarkRow.of(tx, disk.disk(), view.id()));
    return remark.expires() == null
        && !remark.isAutomatic(view.name())
        && !remark.isIncidental(view.name())
        && !remark.isFrom(RemarkRow.Origin.VM_CLONE, view.name());
  }

  /// Why the present state of these disks cannot be kept, or could not be used again; null if it
  /// can.
  ///
  /// @param compute it would be kept as a compute snapshot
  public @Nullable String obstacle(List<ResolvedDisk> disks, boolean compute) throws IOException {
    for (ResolvedDisk disk : disks) {
      String damage = damage(disk);
      if (damage != null) {
        return "%s is damaged: %s".formatted(disk.address(), damage);
      }
      Path file = activeFile(disk);
      if (!Files.isRegularFile(file)) {
        return "%s is on a device of fixed size, which a snapshot could fill"
            .formatted(disk.address());
      }
      if (FreeSpaceGuard.in(context, LayerFiles.folderOf(file)).isShort()) {
        return "the file system of %s is nearly full".formatted(disk.address());
      }
    }
    try {
      // An undo puts one more layer on the kept one.
      new NextStartGuard(context, connector).requireBelowLimits(compute ? List.of() : disks);
      return null;
    } catch (RefusedException e) {
      return e.reason();
    }
  }

  /// Null unless the disk is provably damaged. Any other error may be transient, and is thrown.
  private @Nullable String damage(ResolvedDisk disk) throws IOException {
    LayerRow active = context.read(tx -> tx.layer(disk.disk().activeLayer())).orElse(null);
    if (active == null) {
      return "its active layer is missing";
    }
    try (Qcow2Layer _ = LayerFiles.openToInspect(disk.poolDir().file(active))) {
      Standing.require(context, disk.poolDir(), active);
      return null;
    } catch (NoSuchFileException _) {
      return "its active layer is missing";
    } catch (CorruptImageException | WrongFormatException | DamagedException e) {
      return Problems.of(e).reason();
    }
  }

  private Path activeFile(ResolvedDisk disk) {
    return disk.poolDir().file(Layers.active(context, disk.disk()));
  }

  /// A name that none of these disks has.
  public String freeName(List<ResolvedDisk> disks) throws IOException {
    Set<String> taken = new HashSet<>();
    for (ResolvedDisk disk : disks) {
      context.read(tx -> tx.snapshots(disk.disk().id())).forEach(row -> taken.add(row.name()));
      if (damage(disk) == null) {
        try (Qcow2Layer layer = LayerFiles.openToInspect(activeFile(disk))) {
          layer.snapshots().list().forEach(inside -> taken.add(inside.name()));
        }
      }
    }
    String wanted = NAME.format(context.config().clock().instant().atZone(context.config().zone()));
    return AutomaticNames.free(wanted, taken::contains);
  }

  /// Warns if the revert could not keep the replaced state.
  public void warnIfLost(String subject, Undo undo) {
    if (undo.obstacle() != null) {
      context
          .config()
          .progress()
          .warning(
              "the previous state of %s could not be kept: %s".formatted(subject, undo.obstacle()));
    }
  }

  /// The undo snapshots of a family that nothing else needs. Only storage snapshots are listed.
  public static List<SnapshotRow> expendable(Context context, PoolDirectory poolDir, UUID family) {
    return context.read(tx ->
        tx.layersOfFamily(family).stream()
            .flatMap(layer -> tx.snapshotOfLayer(layer.id()).stream())
            .filter(row -> row.kind() == SnapshotKind.STORAGE)
            .filter(row -> RemarkRow.isFrom(tx, poolDir.row().id(), row, RemarkRow.Origin.REVERT))
            .filter(row -> tx.hold(row.id()).isEmpty())
            .filter(row ->
                tx.children(row.layer()).stream().allMatch(on -> on.disk().equals(row.disk())))
            .filter(row ->
                !RevertTargets.of(tx, Layers.requireDisk(tx, row.disk())).contains(row.name()))
            .toList());
  }
}
