// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.metadata;

import io.varve.engine.catalog.CatalogConflictException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Rows of one kind by their ids.
final class Table<R> {
  final String name;
  private final Class<R> type;
  private final Function<R, Object> idOf;
  private final Changes changes;
  private Map<Object, R> rows = new LinkedHashMap<>();
  private final List<Index> indexes = new ArrayList<>();

  /// @param name of the kind of its rows, as the books spell it
  Table(String name, Class<R> type, Function<R, Object> idOf, Changes changes) {
    this.name = name;
    this.type = type;
    this.idOf = idOf;
    this.changes = changes;
  }

  /// Finds rows by something else than their id. Made when it is first asked, since most commands
  /// ask few.
  final class Index {
    private final Function<R, @Nullable Object> keyOf;
    private @Nullable Map<Object, Map<Object, R>> byKey;

    private Index(Function<R, @Nullable Object> keyOf) {
      this.keyOf = keyOf;
    }

    Collection<R> get(Object key) {
      Map<Object, Map<Object, R>> all = byKey;
      if (all == null) {
        all = new HashMap<>();
        byKey = all;
        rows.forEach(this::add);
      }
      return all.getOrDefault(key, Map.of()).values();
    }

    Optional<R> first(Object key) {
      return get(key).stream().findFirst();
    }

    List<R> get(Object key, Comparator<R> order) {
      return sorted(get(key), order);
    }

    private void add(Object id, R row) {
      Map<Object, Map<Object, R>> all = byKey;
      Object key = all == null ? null : keyOf.apply(row);
      if (all != null && key != null) {
        all.computeIfAbsent(key, _ -> new LinkedHashMap<>(4)).put(id, row);
      }
    }

    private void remove(Object id, R row) {
      Map<Object, Map<Object, R>> all = byKey;
      Object key = all == null ? null : keyOf.apply(row);
      Map<Object, R> same = all == null || key == null ? null : all.get(key);
      if (all != null && same != null) {
        same.remove(id);
        if (same.isEmpty()) {
          all.remove(key);
        }
      }
    }
  }

  /// @param keyOf null for a row that is not to be found by it
  Index index(Function<R, @Nullable Object> keyOf) {
    Index index = new Index(keyOf);
    indexes.add(index);
    return index;
  }

  @Nullable R get(Object id) {
    return rows.get(id);
  }

  Optional<R> find(Object id) {
    return Optional.ofNullable(rows.get(id));
  }

  Collection<R> all() {
    return rows.values();
  }

  List<R> all(Comparator<R> order) {
    return sorted(rows.values(), order);
  }

  private static <R> List<R> sorted(Collection<R> rows, Comparator<R> order) {
    List<R> sorted = new ArrayList<>(rows);
    sorted.sort(order);
    return sorted;
  }

  /// @throws CatalogConflictException if its id is taken
  void insert(R row) {
    requireFree(!rows.containsKey(idOf.apply(row)), name + " " + idOf.apply(row));
    put(row);
  }

  /// @param found version of the row that is there
  /// @param expected version that the caller has read
  void update(R row, @Nullable Long found, long expected) {
    if (found == null || found != expected) {
      throw new CatalogConflictException(
          name + " " + idOf.apply(row) + " was modified concurrently");
    }
    put(row);
  }

  static void requireFree(boolean free, String what) {
    if (!free) {
      throw new CatalogConflictException(what + " is already in the catalog");
    }
  }

  void put(R row) {
    Object id = idOf.apply(row);
    changes.note(this, id, rows.get(id));
    set(id, row);
  }

  boolean remove(Object id) {
    R old = rows.get(id);
    if (old == null) {
      return false;
    }
    changes.note(this, id, old);
    set(id, null);
    return true;
  }

  /// Puts a row back without a note of it.
  void restore(Object id, @Nullable Object row) {
    set(id, row == null ? null : type.cast(row));
  }

  /// Puts a row, likewise.
  void take(R row) {
    set(idOf.apply(row), row);
  }

  private void set(Object id, @Nullable R row) {
    R old = row == null ? rows.remove(id) : rows.put(id, row);
    for (Index index : indexes) {
      if (old != null) {
        index.remove(id, old);
      }
      if (row != null) {
        index.add(id, row);
      }
    }
  }

  void forEach(BiConsumer<Object, R> reader) {
    rows.forEach(reader);
  }

  /// Has the rows of another table from now on, which is not used any more.
  void takeAll(Table<R> other) {
    clear();
    rows = other.rows;
  }

  void clear() {
    rows = new LinkedHashMap<>();
    indexes.forEach(index -> index.byKey = null);
  }
}
