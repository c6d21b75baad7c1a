// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.integrity.Damage;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// The snapshots on a frozen layer that a guest has written to, as after a block commit. If no
/// earlier checksums show the change, they count as damaged until they are accepted or deleted.
public record WrittenSnapshots(Context context, PoolDirectory poolDir) {
  /// Records that any part of them may differ from their replicas and their saved memory.
  void mark(LayerRow written, boolean shownByChecksums) {
    context.write(tx -> {
      for (UUID layer : Family.of(tx.layersOfFamily(written.family())).branch(written.id())) {
        tx.snapshotOfLayer(layer)
            .ifPresent(row ->
                new AcceptedChange(row.id(), RangeSet.NONE, true, !shownByChecksums)
                    .add(tx, written.pool()));
      }
    });
  }

  /// Call it before the layer gets its first checksums, which would describe the changed data.
  public void markIfWithoutChecksums(LayerRow written) {
    if (context.read(tx -> ChecksumRow.of(tx, written)).isEmpty()) {
      mark(written, false);
    }
  }

  private RowTable<AcceptedChange> rows(CatalogTx tx) {
    return AcceptedChange.ROWS.in(tx, poolDir.row().id());
  }

  private List<SnapshotRow> pending(CatalogTx tx, Predicate<LayerRow> which) {
    Set<UUID> ids =
        rows(tx).list().stream()
            .filter(AcceptedChange::pending)
            .map(AcceptedChange::snapshot)
            .collect(Collectors.toSet());
    return ids.isEmpty()
        ? List.of()
        : tx.layersOfPool(poolDir.row().id()).stream()
            .filter(which)
            .flatMap(layer -> tx.snapshotOfLayer(layer.id()).stream())
            .filter(row -> ids.contains(row.id()))
            .toList();
  }

  /// One for each disk.
  List<Damage> damage(Predicate<LayerRow> which) {
    return context.read(tx ->
        pending(tx, which).stream()
            .collect(
                Collectors.groupingBy(SnapshotRow::disk, LinkedHashMap::new, Collectors.toList()))
            .values()
            .stream()
            .map(ofDisk -> describe(tx, ofDisk))
            .toList());
  }

  private Damage describe(CatalogTx tx, List<SnapshotRow> snapshots) {
    String disk = Layers.requireDisk(tx, snapshots.getFirst().disk()).name();
    return new Damage(
        poolDir.file(PoolDirectory.fileName(snapshots.getFirst().layer())),
        Damage.WITHOUT_CHECKSUMS,
        snapshots.stream()
            .map(row ->
                new Damage.Affected(
                    poolDir.row().name() + "/" + disk + "@" + row.name(), List.of()))
            .toList(),
        true,
        disk);
  }

  /// @throws DamagedException if this is the layer of such a snapshot
  void requireNone(UUID layer) {
    Damage damage =
        context
            .read(tx ->
                tx.snapshotOfLayer(layer)
                    .filter(
                        row -> rows(tx).get(row.id()).filter(AcceptedChange::pending).isPresent())
                    .map(row -> describe(tx, List.of(row))))
            .orElse(null);
    if (damage != null) {
      throw new DamagedException(
          ProblemCode.CORRUPT_IMAGE,
          damage.describe("the snapshot"),
          damage.fix(poolDir.row().name()));
    }
  }

  void accept(Predicate<LayerRow> which) {
    context.write(tx ->
        pending(tx, which)
            .forEach(row ->
                rows(tx)
                    .put(
                        new AcceptedChange(
                            row.id(), rows(tx).get(row.id()).orElseThrow().ranges(), true))));
  }
}
