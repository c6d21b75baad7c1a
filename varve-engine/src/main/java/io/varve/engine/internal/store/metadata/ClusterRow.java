// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.shared.OtherHosts;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The cluster that shares a pool. The pool file has the same ID, from which a rebuilt log gets it.
///
/// @param trusted the administrator accepts mounts that are not known to be safe
public record ClusterRow(UUID cluster, boolean trusted) {

  private static final String KEY = "cluster";

  private static final RowType<ClusterRow> ROWS =
      RowType.of(
          KEY,
          _ -> KEY,
          (row, out) -> out.id(row.cluster()).flag(row.trusted()),
          in -> new ClusterRow(in.id(), in.flag()));

  /// Empty if the pool is not shared.
  public static Optional<ClusterRow> of(CatalogTx tx, UUID pool) {
    return ROWS.in(tx, pool).get(KEY);
  }

  public static boolean isShared(Context context, PoolDirectory poolDir) {
    return poolDir.virtual() && context.read(tx -> of(tx, poolDir.row().id())).isPresent();
  }

  /// Guards the changes that no request names: those of upkeep, and those of a sender.
  ///
  /// @throws io.varve.engine.BusyException if the pool is shared and this host has no quorum
  public static void requireQuorum(Context context, PoolDirectory poolDir) {
    OtherHosts hosts = context.otherHosts().get();
    if (hosts != null && isShared(context, poolDir)) {
      hosts.requireQuorum();
    }
  }

  /// Keeps a pool trusted once it is.
  ///
  /// @param cluster null if the pool is no longer shared
  public static void set(CatalogTx tx, UUID pool, @Nullable UUID cluster, boolean trust) {
    if (cluster == null) {
      ROWS.in(tx, pool).delete(KEY);
    } else {
      boolean trusted = trust || of(tx, pool).filter(ClusterRow::trusted).isPresent();
      ROWS.in(tx, pool).put(new ClusterRow(cluster, trusted));
    }
  }
}
