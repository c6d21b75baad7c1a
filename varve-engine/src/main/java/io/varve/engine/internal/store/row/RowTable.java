// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.row;

import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// The rows of one [RowType] in one pool. Valid only inside its transaction.
public final class RowTable<R> {
  private final RowType<R> type;
  private final RawRows rows;
  private final UUID pool;

  RowTable(RowType<R> type, RawRows rows, UUID pool) {
    this.type = type;
    this.rows = rows;
    this.pool = pool;
  }

  public Optional<R> get(Object key) {
    return rows.rawRow(pool, type.kind(), key.toString()).map(type::decode);
  }

  /// Sorted by key.
  public List<R> list() {
    return rows.rawRows(pool, type.kind()).stream().map(type::decode).toList();
  }

  /// Inserts the row, or replaces the one with its key. An unchanged row writes nothing.
  public void put(R row) {
    RawRow previous = rows.rawRow(pool, type.kind(), type.keyOf(row)).orElse(null);
    RawRow encoded = type.encode(row, previous);
    if (!encoded.equals(previous)) {
      rows.putRawRow(pool, encoded);
    }
  }

  /// Returns false if the row did not exist.
  public boolean delete(Object key) {
    return rows.deleteRawRow(pool, type.kind(), key.toString());
  }
}
