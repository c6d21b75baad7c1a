// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.host.MountHazard;
import io.varve.engine.internal.store.row.FieldReader;
import io.varve.engine.internal.store.row.FieldWriter;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.row.RowType;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A host that has changed the pool, and whether its mount was safe for sharing then.
///
/// @param hazard null for a safe mount
public record HostRow(UUID id, String name, UUID bootId, @Nullable MountHazard hazard) {
  public static final RowType<HostRow> ROWS =
      RowType.of("host", HostRow::id, HostRow::write, HostRow::read);

  private void write(FieldWriter out) {
    out.id(id).text(name).id(bootId);
    out.text(hazard == null ? null : hazard.reason()).text(hazard == null ? null : hazard.fix());
  }

  private static HostRow read(FieldReader in) {
    UUID id = in.id();
    String name = in.text();
    UUID bootId = in.id();
    String reason = in.textOrNull();
    return new HostRow(
        id, name, bootId, reason == null ? null : new MountHazard(reason, in.text()));
  }

  /// Deletes the rows of the hosts with this name. Returns false if there were none.
  public static boolean forget(CatalogTx tx, UUID pool, String name) {
    RowTable<HostRow> rows = ROWS.in(tx, pool);
    List<HostRow> named = rows.list().stream().filter(row -> row.name.equals(name)).toList();
    named.forEach(row -> rows.delete(row.id));
    return !named.isEmpty();
  }
}
