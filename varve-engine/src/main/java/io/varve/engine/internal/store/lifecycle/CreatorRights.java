// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.pool.Context;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// The pools that the creator of a schedule or a replication could use. Upkeep sees all pools, and
/// a VM or disk may reach another one later, so the limit is stored with the work.
///
/// @param pools their names; null for no limit
public record CreatorRights(@Nullable Set<String> pools) {
  public static final CreatorRights UNLIMITED = new CreatorRights(null);

  /// The rights of the current caller.
  public static CreatorRights of(Context context) {
    return context.rows().isRestricted()
        ? new CreatorRights(
            context.read(CatalogTx::pools).stream()
                .map(PoolRow::name)
                .collect(Collectors.toUnmodifiableSet()))
        : UNLIMITED;
  }

  /// The inverse of [#encode].
  public static CreatorRights decode(@Nullable String text) {
    return text == null ? UNLIMITED : new CreatorRights(Set.copyOf(List.of(text.split(",", -1))));
  }

  /// The names, separated by commas; null for no limit.
  public @Nullable String encode() {
    return pools == null ? null : String.join(",", new TreeSet<>(pools));
  }

  /// @param disk `POOL/NAME`
  public boolean covers(String disk) {
    return pools == null || pools.stream().anyMatch(pool -> disk.startsWith(pool + "/"));
  }
}
