// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowType;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// The names that a sender has taken from a replica or from one of its snapshots. A restore still
/// finds it by them, so a sender cannot make an old name select other data.
///
/// @param owner a disk or a snapshot
public record FormerNamesRow(UUID owner, List<String> names) {
  /// These fit into a line of a listing.
  private static final int MAX_NAMES = 32;

  private static final RowType<FormerNamesRow> ROWS =
      RowType.<FormerNamesRow>of(
              "former-names",
              FormerNamesRow::owner,
              (row, out) -> out.id(row.owner).texts(row.names),
              in -> new FormerNamesRow(in.id(), in.texts()))
          .ownedBy(FormerNamesRow::owner);

  public static List<String> of(Context context, UUID pool, UUID owner) {
    return context.read(tx -> of(tx, pool, owner));
  }

  private static List<String> of(CatalogTx tx, UUID pool, UUID owner) {
    return ROWS.in(tx, pool).get(owner).map(FormerNamesRow::names).orElse(List.of());
  }

  /// Call it before the name is changed. Returns false if the list is full; the name must stay
  /// then.
  public static boolean add(Context context, UUID pool, UUID owner, String name) {
    context.write(tx -> {
      List<String> names = new ArrayList<>(of(tx, pool, owner));
      if (!names.contains(name) && names.size() < MAX_NAMES) {
        names.add(name);
        ROWS.in(tx, pool).put(new FormerNamesRow(owner, names));
      }
    });
    return of(context, pool, owner).contains(name);
  }
}
