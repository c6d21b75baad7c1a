// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// The rows that one transaction has touched, each as it was before: enough to take all of it back,
/// and to write it down.
final class Changes {
  private record Place(Table<?> table, Object id) {}

  /// Null where a row was not there. In the order of the first touch.
  private final Map<Place, @Nullable Object> before = new LinkedHashMap<>();

  /// Takes the changed rows one by one.
  interface Reader {
    /// @param row as it is now, or null where it is gone
    void changed(Table<?> table, Object id, @Nullable Object row);
  }

  void note(Table<?> table, Object id, @Nullable Object row) {
    Place place = new Place(table, id);
    if (!before.containsKey(place)) {
      before.put(place, row);
    }
  }

  void forEachPrevious(java.util.function.Consumer<Object> reader) {
    before.values().stream().filter(java.util.Objects::nonNull).forEach(reader);
  }

  boolean none() {
    return before.isEmpty();
  }

  void read(Reader reader) {
    before.forEach((place, was) -> {
      Object now = place.table.get(place.id);
      if (now != null || was != null) {
        reader.changed(place.table, place.id, now);
      }
    });
  }

  /// Every row is again as it was.
  void undo() {
    before.forEach((place, row) -> place.table.restore(place.id, row));
    before.clear();
  }

  /// They are what holds from now on.
  void keep() {
    before.clear();
  }
}
