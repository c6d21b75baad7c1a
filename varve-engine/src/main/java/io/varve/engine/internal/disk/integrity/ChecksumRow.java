// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowType;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Records that a layer has checksums, and what their last verification found.
///
/// @param altered a merge or compaction may have changed blocks of this retired layer that its
///   children hold a part of
/// @param damaged guest ranges that did not match
/// @param problem damage to the layer's qcow2 metadata or to its checksum file
/// @param modified the damage looks like the work of another program; see [OutsideChanges]
record ChecksumRow(
    UUID layer,
    boolean altered,
    long verifiedMillis,
    RangeSet damaged,
    @Nullable String problem,
    boolean modified) {
  static final RowType<ChecksumRow> ROWS =
      RowType.of(
          "checksum",
          ChecksumRow::layer,
          (row, out) ->
              out.id(row.layer)
                  .flag(row.altered)
                  .number(row.verifiedMillis)
                  .texts(StoredRanges.edges(row.damaged))
                  .text(row.problem)
                  .flag(row.modified),
          in ->
              new ChecksumRow(
                  in.id(),
                  in.flag(),
                  in.number(),
                  StoredRanges.of(in.texts()),
                  in.textOrNull(),
                  Boolean.parseBoolean(in.textOrNull())));

  /// A row without damage.
  ChecksumRow(UUID layer, boolean altered, long verifiedMillis) {
    this(layer, altered, verifiedMillis, RangeSet.NONE, null, false);
  }

  /// The rows of a pool, by layer.
  static Map<UUID, ChecksumRow> all(CatalogTx tx, PoolDirectory poolDir) {
    Map<UUID, ChecksumRow> rows = new HashMap<>();
    ROWS.in(tx, poolDir.row().id()).list().forEach(row -> rows.put(row.layer, row));
    return rows;
  }

  static Optional<ChecksumRow> of(CatalogTx tx, LayerRow layer) {
    return ROWS.in(tx, layer.pool()).get(layer.id());
  }

  /// Does nothing if the layer has no checksums.
  static void change(CatalogTx tx, LayerRow layer, UnaryOperator<ChecksumRow> change) {
    of(tx, layer).map(change).ifPresent(ROWS.in(tx, layer.pool())::put);
  }

  boolean isDamaged() {
    return problem != null || !damaged.isEmpty();
  }

  ChecksumRow asAltered() {
    return new ChecksumRow(layer, true, verifiedMillis, damaged, problem, modified);
  }

  ChecksumRow withVerified(long millis) {
    return new ChecksumRow(layer, altered, millis, damaged, problem, modified);
  }

  /// Widens the ranges if there are too many for a row.
  ChecksumRow withDamage(RangeSet ranges, @Nullable String found) {
    boolean remains = found != null || !ranges.isEmpty();
    return new ChecksumRow(
        layer, altered, verifiedMillis, StoredRanges.widened(ranges), found, modified && remains);
  }

  ChecksumRow asModified() {
    return new ChecksumRow(layer, altered, verifiedMillis, damaged, problem, true);
  }
}
