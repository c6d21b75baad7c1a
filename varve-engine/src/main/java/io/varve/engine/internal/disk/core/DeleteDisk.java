// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.OldLayer;
import io.varve.engine.internal.disk.merge.RetireLayer;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RenameMarkers;
import io.varve.engine.internal.store.pool.UnknownReaders;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeleteOutcome.How;
import io.varve.engine.model.NodeRole;
import io.varve.engine.text.Count;
import io.varve.image.CorruptImageException;
import io.varve.image.ImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Permanently deletes a disk. Layers that clones depend on are retired, and the others are
/// removed. The commit point is the removal of the active layer, which comes first: until then, a
/// VM can start on the disk.
public final class DeleteDisk extends StepListOperation<DeleteDisk.Deleted> {
  /// @param stamp see [OldLayer#UNWATCHED]
  record Deleted(UUID disk, @Nullable String stamp) {}

  public DeleteDisk(Context context, Journal journal) {
    super("disk-delete", Deleted.class, context, journal);
  }

  /// Deletes the disk, under the family's lock.
  ///
  /// @throws io.varve.image.ImageInUseException before any change, if a file to remove is open
  public DeleteOutcome delete(ResolvedDisk found) throws IOException {
    PoolDirectory poolDir = found.poolDir();
    DiskRow disk = found.disk();
    Fate fate = fate(disk);
    for (LayerRow layer : fate.doomed) {
      requireUnused(poolDir, layer);
      UnknownReaders.requireNoneOn(context, poolDir, layer);
    }
    if (!Files.notExists(active(poolDir, disk))) {
      requireThere(poolDir, fate.kept);
    }
    UnknownReaders.of(context, poolDir).requireNone(fate.doomed);
    long waiting =
        Stream.of(fate.doomed, fate.kept)
            .flatMap(List::stream)
            .filter(layer -> layer.role() == NodeRole.DELETED)
            .count();
    Deleted deleted = new Deleted(disk.id(), OldLayer.UNWATCHED);
    long freed = run(poolDir, disk.family(), deleted).freed();
    List<String> notes = new ArrayList<>();
    if (!fate.kept.isEmpty()) {
      notes.add("kept for dependent clones: " + Count.of(fate.kept.size(), "retired layer"));
    }
    if (waiting > 0) {
      notes.add(Count.of(waiting, "deleted snapshot") + " of it can no longer be recovered");
    }
    return new DeleteOutcome(
        fate.kept.isEmpty() ? How.REMOVED : How.RETIRED, freed, 0, 0, 0, true, 0, List.of(), notes);
  }

  /// Refuses a disk with a layer that another domain or an untracked file needs.
  public void requireNoOtherReaders(ResolvedDisk found) throws IOException {
    List<LayerRow> doomed = fate(found.disk()).doomed;
    for (LayerRow layer : doomed) {
      UnknownReaders.requireNoneOn(context, found.poolDir(), layer);
    }
    UnknownReaders.of(context, found.poolDir()).requireNone(doomed);
  }

  /// Checks, before any change, that all files whose headers will be updated exist.
  static void requireThere(PoolDirectory poolDir, List<LayerRow> layers) throws IOException {
    for (LayerRow layer : layers) {
      if (!Files.exists(poolDir.file(layer))) {
        throw new NoSuchFileException(poolDir.file(layer).toString());
      }
    }
  }

  /// Refuses a layer that is in use or does not match the metadata.
  static void requireUnused(PoolDirectory poolDir, LayerRow layer) throws IOException {
    if (Files.exists(poolDir.file(layer))) {
      requireMatchingHeader(poolDir, layer);
      LayerFiles.claim(poolDir.file(layer)).close();
      if (layer.role() != NodeRole.ACTIVE) {
        LayerFiles.freeze(poolDir.file(layer));
      }
    }
  }

  /// The header takes precedence over the metadata. A layer that was frozen through another catalog
  /// backs an unknown overlay, and a file with another identity is not ours. A damaged layer may be
  /// deleted.
  private static void requireMatchingHeader(PoolDirectory poolDir, LayerRow layer)
      throws IOException {
    Path file = poolDir.file(layer);
    try (Qcow2Layer open = LayerFiles.openToInspect(file)) {
      VarveIdentity own = LayerFiles.requireLayer(open, layer.id());
      if (layer.role() == NodeRole.ACTIVE && own.role() != VarveIdentity.Role.ACTIVE) {
        throw new DamagedException(
            ProblemCode.FROZEN,
            file + " is frozen, but the metadata lists it as an active layer",
            "First rebuild the metadata from the files: varve pool rescan "
                + poolDir.row().name()
                + ".");
      }
    } catch (WrongFormatException e) {
      throw new DamagedException(
          ProblemCode.FOREIGN_FILE,
          file + " should be a layer of the disk, but is not an image",
          "Move it away, then delete the disk.",
          e);
    } catch (ImageException e) {
      // A device's name may lead to another volume.
      if (!Files.isRegularFile(file)) {
        throw new DamagedException(
            ProblemCode.FOREIGN_FILE,
            file + " is not wiped, because its image cannot be identified",
            "Remove the pool and leave the device as it is: varve pool forget %s --with-disks."
                .formatted(poolDir.row().name()),
            e);
      }
    }
  }

  /// The effect of the delete on a disk's layers.
  ///
  /// @param doomed those that only this disk reads, children before parents
  /// @param kept those that other disks read
  private record Fate(List<LayerRow> doomed, List<LayerRow> kept) {}

  private Fate fate(DiskRow disk) {
    List<LayerRow> family = context.read(tx -> tx.layersOfFamily(disk.family()));
    Set<UUID> neededByOthers = new HashSet<>();
    for (LayerRow layer : family) {
      if (!layer.disk().equals(disk.id())) {
        markAncestors(family, layer, neededByOthers);
      }
    }
    List<LayerRow> doomed = new ArrayList<>();
    List<LayerRow> kept = new ArrayList<>();
    for (LayerRow layer : family) {
      if (layer.disk().equals(disk.id())) {
        (neededByOthers.contains(layer.id()) ? kept : doomed).add(layer);
      }
    }
    return new Fate(topFirst(doomed), kept);
  }

  private static void markAncestors(List<LayerRow> family, LayerRow from, Set<UUID> marked) {
    UUID parent = from.parent();
    while (parent != null && marked.add(parent)) {
      UUID wanted = parent;
      parent =
          family.stream()
              .filter(l -> l.id().equals(wanted))
              .findFirst()
              .map(LayerRow::parent)
              .orElse(null);
    }
  }

  private static List<LayerRow> topFirst(List<LayerRow> layers) {
    List<LayerRow> left = new ArrayList<>(layers);
    List<LayerRow> ordered = new ArrayList<>();
    while (!left.isEmpty()) {
      List<LayerRow> leaves =
          left.stream()
              .filter(l -> left.stream().noneMatch(other -> l.id().equals(other.parent())))
              .toList();
      ordered.addAll(leaves);
      if (leaves.isEmpty() || !left.removeAll(leaves)) {
        ordered.addAll(left);
        left.clear();
      }
    }
    return ordered;
  }

  @Override
  protected void list(Steps steps, Deleted it) {
    DiskRow disk = context.read(tx -> Layers.requireDisk(tx, it.disk));
    Fate fate = fate(disk);
    steps.commitPoint(() -> !steps.crashed() || !isImage(active(steps.poolDir(), disk)));
    // Remove the active layer first, so that no VM can start on a partly deleted disk.
    unlink(steps, fate, row -> row.id().equals(disk.activeLayer()));
    steps.relabelUnlessOpen(
        "mark",
        fate.kept.stream().map(LayerRow::id).toList(),
        RetireLayer.gone(0, context.now()),
        UnaryOperator.identity());
    unlink(steps, fate, row -> !row.id().equals(disk.activeLayer()));
    List<UUID> gone = fate.doomed.stream().map(LayerRow::id).toList();
    steps
        .step(null, () -> RenameMarkers.forget(steps.fence(), it.disk))
        .lost(gone)
        .commit(tx -> commit(tx, it.disk, fate));
  }

  private static void unlink(Steps steps, Fate fate, Predicate<LayerRow> which) {
    for (LayerRow row : fate.doomed.stream().filter(which).toList()) {
      Path file = steps.poolDir().file(row);
      steps.unlink("unlink", file, row.id(), row.role() == NodeRole.ACTIVE);
    }
  }

  private static void commit(CatalogTx tx, UUID disk, Fate fate) {
    for (LayerRow layer : fate.doomed) {
      tx.deleteLayer(layer.id());
    }
    for (LayerRow layer : fate.kept) {
      LayerRow now = Layers.require(tx, layer.id());
      tx.update(now.withRole(NodeRole.RETIRED, now.frozenMillis()));
      tx.deleteDeleted(layer.id());
    }
    tx.deleteDisk(disk);
  }

  /// False for a deleted file, and for a block device that has been wiped.
  private static boolean isImage(Path file) throws IOException {
    try {
      LayerFiles.openToInspect(file).close();
      return true;
    } catch (NoSuchFileException | WrongFormatException | CorruptImageException _) {
      return false;
    }
  }

  /// The active layer's file, which may have any name on external storage.
  private Path active(PoolDirectory poolDir, DiskRow disk) {
    return context
        .read(tx -> tx.layer(disk.activeLayer()))
        .map(poolDir::file)
        .orElse(poolDir.file(PoolDirectory.fileName(disk.activeLayer())));
  }
}
