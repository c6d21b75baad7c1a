// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import static java.util.stream.Collectors.toSet;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.qcow2.format.VarveIdentity;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;

/// Carries the rows of missing backing files through a rescan. Without such a row, the file's own
/// backing file would appear unused, and could be merged or deleted before the file is restored.
final class MissingLayers {
  private MissingLayers() {}

  /// Adds each missing layer that a scanned one depends on, as the metadata describes it.
  static void addTo(PoolScan scan, CatalogTx tx, PoolDirectory poolDir, LeftAlone left) {
    for (FoundLayer layer : List.copyOf(scan.layers().values())) {
      UUID parent = layer.parent();
      while (parent != null && !scan.layers().containsKey(parent)) {
        Optional<FoundLayer> missing =
            tx.layer(parent)
                .filter(row -> isMissing(poolDir, left, row))
                .flatMap(row -> describe(tx, poolDir, row));
        missing.ifPresent(scan::addMissing);
        parent = missing.map(FoundLayer::parent).orElse(null);
      }
    }
  }

  /// Describes the effects of files that have disappeared since the metadata was written.
  static List<String> warnings(PoolScan scan, CatalogTx tx, PoolDirectory poolDir, LeftAlone left) {
    List<String> warnings = new ArrayList<>();
    List<String> dropped = dropped(scan, tx, poolDir, left);
    if (!dropped.isEmpty()) {
      warnings.add(
          "no longer listed, because their files are missing: "
              + String.join(", ", dropped)
              + ". To keep them, restore the files and rescan at once: a delete or a merge can"
              + " remove data that they depend on.");
    }
    return warnings;
  }

  /// The disks and snapshots that the rescan is about to drop because their files are missing.
  private static List<String> dropped(
      PoolScan scan, CatalogTx tx, PoolDirectory poolDir, LeftAlone left) {
    Set<UUID> found =
        scan.layers().values().stream()
            .filter(layer ->
                layer.role() == VarveIdentity.Role.ACTIVE
                    || layer.role() == VarveIdentity.Role.SNAPSHOT)
            .map(FoundLayer::disk)
            .collect(toSet());
    Set<UUID> active =
        scan.layers().values().stream()
            .filter(layer -> layer.role() == VarveIdentity.Role.ACTIVE)
            .map(FoundLayer::disk)
            .collect(toSet());
    List<String> names = new ArrayList<>();
    for (DiskRow disk : tx.disksOfPool(poolDir.row().id())) {
      Predicate<UUID> gone =
          id ->
              !scan.layers().containsKey(id)
                  && tx.layer(id).filter(row -> isMissing(poolDir, left, row)).isPresent();
      if (!found.contains(disk.id()) && gone.test(disk.activeLayer())) {
        names.add(disk.name());
      } else {
        if (!active.contains(disk.id()) && gone.test(disk.activeLayer())) {
          names.add("the active layer of " + disk.name());
        }
        tx.snapshots(disk.id()).stream()
            .filter(each -> each.kind() == SnapshotKind.STORAGE && gone.test(each.layer()))
            .forEach(each -> names.add(disk.name() + "@" + each.name()));
      }
    }
    return names;
  }

  private static boolean isMissing(PoolDirectory poolDir, LeftAlone left, LayerRow row) {
    return row.pool().equals(poolDir.row().id())
        && !left.holds(row.family())
        && Files.notExists(poolDir.file(row));
  }

  private static Optional<FoundLayer> describe(CatalogTx tx, PoolDirectory poolDir, LayerRow row) {
    Optional<DiskRow> disk = tx.disk(row.disk());
    String diskName = disk.map(DiskRow::name).orElse("deleted");
    long size = disk.map(DiskRow::size).orElse(0L);
    VarveIdentity created =
        VarveIdentity.active(row.id(), row.parent(), row.disk(), diskName, row.createdMillis());
    return frozen(tx, row, created)
        .map(own -> new FoundLayer(poolDir.file(row), row.file(), own, size, false, List.of()));
  }

  private static Optional<VarveIdentity> frozen(CatalogTx tx, LayerRow row, VarveIdentity own) {
    long at = row.frozenMillis();
    return switch (row.role()) {
      // The metadata predates the snapshot. Once the file is back, a rescan reads its real name.
      case ACTIVE ->
          Optional.of(
              own.asSnapshot(FoundDisks.recoveredName(row.id()), row.id(), row.createdMillis()));
      case RETIRED -> Optional.of(own.asRetired(at));
      case SNAPSHOT ->
          tx.snapshotOfLayer(row.id())
              .map(it ->
                  own.asSnapshot(it.name(), it.id(), at).withHeld(tx.hold(it.id()).isPresent()));
      case DELETED ->
          tx.deletedSnapshots(row.pool()).stream()
              .filter(it -> it.layer().equals(row.id()))
              .findFirst()
              .map(it -> own.asSnapshot(it.name(), it.snapshot(), at).asDeleted(it.untilMillis()));
    };
  }
}
