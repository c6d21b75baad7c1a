// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageException;
import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.op.internal.CompareOp;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/// A snapshot that an earlier adoption has copied from a base image, and that still equals it. A
/// disk on the same base becomes its fast clone.
///
/// @param image the base
/// @param address of the snapshot
record StoredBase(SourceImage image, LayerRow layer, String address) {
  /// Each comparison may read the whole base.
  private static final int MAX_CANDIDATES = 3;

  /// @param compare false trusts the file's modification time, as a dry run does
  static Optional<StoredBase> find(
      Context context, PoolDirectory poolDir, SourceImage image, boolean compare)
      throws IOException {
    long modified = Files.getLastModifiedTime(image.file()).toMillis();
    for (StoredBase each : context.read(tx -> candidates(tx, poolDir, image))) {
      if (compare ? each.isEqual(context, poolDir) : modified <= each.adoptedMillis(context)) {
        return Optional.of(each);
      }
    }
    return Optional.empty();
  }

  /// Newest first. The copy of an image has as many layers below it as the image has backing files.
  private static List<StoredBase> candidates(
      CatalogTx tx, PoolDirectory poolDir, SourceImage image) {
    long depth = Stream.iterate(image, Objects::nonNull, SourceImage::base).count();
    List<StoredBase> found = new ArrayList<>();
    List<DiskRow> disks = new ArrayList<>(FormerFiles.having(tx, poolDir.row().id(), image.file()));
    disks.sort(Comparator.comparingLong(DiskRow::createdMillis).reversed());
    for (DiskRow disk : disks) {
      for (SnapshotRow row : tx.snapshots(disk.id())) {
        LayerRow layer = Layers.require(tx, row.layer());
        if (layer.role() == NodeRole.SNAPSHOT && Layers.chain(tx, layer).size() == depth) {
          String address = "%s/%s@%s".formatted(poolDir.row().name(), disk.name(), row.name());
          found.add(new StoredBase(image, layer, address));
        }
      }
    }
    return found.stream().limit(MAX_CANDIDATES).toList();
  }

  private long adoptedMillis(Context context) {
    return context.read(tx -> tx.disk(layer.disk())).map(DiskRow::createdMillis).orElse(0L);
  }

  private boolean isEqual(Context context, PoolDirectory poolDir) throws IOException {
    try (Chain stored =
        Chain.open(poolDir.file(layer), LayerFormat.QCOW2, ChainOptions.readOnly(poolDir.gate()))) {
      return stored.size() == image.size()
          && CompareOp.firstDifference(
                  stored, image.view(null), context.progress("compare " + address))
              .isEmpty();
    } catch (ImageException | NoSuchFileException e) {
      context.warn("%s cannot replace a copy of %s".formatted(address, image.file()), e);
      return false;
    }
  }

  /// Call it under the lock of the snapshot's family.
  void requireUnchanged(Context context) {
    if (context.read(tx -> tx.layer(layer.id())).filter(layer::equals).isEmpty()) {
      throw new BusyException(
          ProblemCode.CONFLICT, address + " has just changed", "Repeat the command.");
    }
  }
}
