// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The rows that one transaction has touched, in the order of their first change.
final class Changes {
  /// @param before null if the row was inserted
  /// @param after null if it was deleted
  record Change(Table<?> table, Object id, @Nullable Object before, @Nullable Object after) {}

  private record RowId(Table<?> table, Object id) {}

  private final Map<RowId, Optional<Object>> before = new LinkedHashMap<>();

  void record(Table<?> table, Object id, @Nullable Object previous) {
    before.putIfAbsent(new RowId(table, id), Optional.ofNullable(previous));
  }

  /// Omits rows that were inserted and deleted again.
  List<Change> list() {
    List<Change> changes = new ArrayList<>();
    before.forEach((row, previous) -> {
      Object now = row.table.get(row.id);
      if (now != null || previous.isPresent()) {
        changes.add(new Change(row.table, row.id, previous.orElse(null), now));
      }
    });
    return changes;
  }
}
