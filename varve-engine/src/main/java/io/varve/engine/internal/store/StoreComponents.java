// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.PoolViews;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.PoolView;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.Collectors;

/// Wires the store, for one view of the engine. The other parts register their operations with its
/// journal.
public final class StoreComponents {
  public final Context context;
  public final Journal journal;
  public final Resolver resolver;

  public StoreComponents(Context context) {
    this.context = context;
    journal = new Journal(context);
    resolver = new Resolver(context);
  }

  public List<String> poolNames() {
    return context.read(CatalogTx::pools).stream().map(PoolRow::name).toList();
  }

  public Map<String, UUID> poolIds() {
    return context.read(CatalogTx::pools).stream()
        .collect(Collectors.toMap(PoolRow::name, PoolRow::id));
  }

  public List<PoolView> poolsWithoutSpace() {
    PoolViews views = new PoolViews(context);
    return Problems.guard(
        () -> context.read(CatalogTx::pools).stream().map(views::withoutSpace).toList());
  }

  public List<String> poolsWithDisk(String name) {
    return context.read(tx ->
        tx.disksNamed(name).stream()
            .flatMap(disk -> tx.pool(disk.pool()).stream())
            .map(PoolRow::name)
            .toList());
  }
}
