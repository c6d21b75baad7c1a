// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.integrity;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.row.RowType;
import io.varve.engine.internal.space.RangeSet;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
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
record ChecksumRow(
    UUID layer, boolean altered, long verifiedMillis, RangeSet damaged, @Nullable String problem) {
  private static final int MAX_RANGES = 256;

  static final RowType<ChecksumRow> ROWS =
      RowType.of(
          "checksum",
          ChecksumRow::layer,
          (row, out) ->
              out.id(row.layer)
                  .flag(row.altered)
                  .number(row.verifiedMillis)
                  .texts(edges(row.damaged))
                  .text(row.problem),
          in ->
              new ChecksumRow(
                  in.id(), in.flag(), in.number(), ranges(in.texts()), in.textOrNull()));

  /// The rows of a pool, by layer.
  static Map<UUID, ChecksumRow> all(CatalogTx tx, PoolSite site) {
    Map<UUID, ChecksumRow> rows = new HashMap<>();
    ROWS.in(tx, site.row().id()).list().forEach(row -> rows.put(row.layer, row));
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
    return new ChecksumRow(layer, true, verifiedMillis, damaged, problem);
  }

  ChecksumRow withVerified(long millis) {
    return new ChecksumRow(layer, altered, millis, damaged, problem);
  }

  /// Widens the ranges if there are too many for a row.
  ChecksumRow withDamage(RangeSet ranges, @Nullable String found) {
    RangeSet stored = ranges;
    for (long unit = 2L * Blocks.SIZE; stored.count() > MAX_RANGES; unit *= 2) {
      stored = stored.roundedOut(unit);
    }
    return new ChecksumRow(layer, altered, verifiedMillis, stored, found);
  }

  private static List<String> edges(RangeSet ranges) {
    List<String> edges = new ArrayList<>();
    for (int i = 0; i < ranges.count(); i++) {
      edges.add(Long.toString(ranges.start(i)));
      edges.add(Long.toString(ranges.end(i)));
    }
    return edges;
  }

  private static RangeSet ranges(List<String> edges) {
    RangeSet.Builder ranges = new RangeSet.Builder();
    for (int i = 0; i + 1 < edges.size(); i += 2) {
      ranges.add(Long.parseLong(edges.get(i)), Long.parseLong(edges.get(i + 1)));
    }
    return ranges.build();
  }
}
