// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.row.RowType;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The cluster that shares a pool. The pool file has the same ID, from which a rebuilt log gets it.
public record ClusterRow(UUID cluster) {

  private static final String KEY = "cluster";

  private static final RowType<ClusterRow> ROWS =
      RowType.of(KEY, _ -> KEY, (row, out) -> out.id(row.cluster()), in -> new ClusterRow(in.id()));

  /// The cluster of a pool; empty if it is not shared.
  public static Optional<UUID> of(CatalogTx tx, UUID pool) {
    return ROWS.in(tx, pool).get(KEY).map(ClusterRow::cluster);
  }

  /// @param cluster null if the pool is no longer shared
  public static void set(CatalogTx tx, UUID pool, @Nullable UUID cluster) {
    if (cluster == null) {
      ROWS.in(tx, pool).delete(KEY);
    } else {
      ROWS.in(tx, pool).put(new ClusterRow(cluster));
    }
  }
}
