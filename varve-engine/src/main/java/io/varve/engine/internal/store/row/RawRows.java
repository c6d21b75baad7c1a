// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.row;

import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// Untyped access to feature rows, implemented by the engine's transactions. Features use
/// [RowType#in] instead.
public interface RawRows {
  Optional<RawRow> rawRow(UUID pool, String kind, String key);

  /// Sorted by key.
  List<RawRow> rawRows(UUID pool, String kind);

  List<RawRow> rawRowsOwnedBy(UUID pool, UUID owner);

  void putRawRow(UUID pool, RawRow row);

  /// Returns false if the row did not exist.
  boolean deleteRawRow(UUID pool, String kind, String key);
}
