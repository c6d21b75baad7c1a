// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.catalog.CatalogConflictException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The rows of one kind, by id.
///
/// A table can be forked cheaply: forks share a large immutable base, and copy only the few rows
/// that have changed since the base was built. A table that has been forked must not change again,
/// and any number of threads may read it.
final class Table<R> {
  private static final int MIN_OVERLAY = 64;

  final String name;
  private final Class<R> type;
  private final Function<R, Object> idOf;
  private final Changes changes;
  private int indexCount;

  private Level<R> base = new Level<>(new LinkedHashMap<>());
  private Level<R> overlay = new Level<>(new LinkedHashMap<>());

  /// Ids of the base's rows that were replaced or deleted.
  private Set<Object> hidden = new HashSet<>();

  /// True while the overlay still belongs to the table that this one was forked from.
  private boolean shared;

  /// @param name the row kind in the log
  Table(String name, Class<R> type, Function<R, Object> idOf, Changes changes) {
    this.name = name;
    this.type = type;
    this.idOf = idOf;
    this.changes = changes;
  }

  /// One secondary index of a level: key, then id.
  private static final class Buckets<R> {
    private final Function<R, @Nullable Object> keyOf;
    private final Map<Object, Map<Object, R>> byKey = new HashMap<>();

    Buckets(Function<R, @Nullable Object> keyOf, Map<Object, R> rows) {
      this.keyOf = keyOf;
      rows.forEach(this::add);
    }

    void add(Object id, R row) {
      Object key = keyOf.apply(row);
      if (key != null) {
        byKey.computeIfAbsent(key, _ -> new LinkedHashMap<>(4)).put(id, row);
      }
    }

    void remove(Object id, R row) {
      Object key = keyOf.apply(row);
      Map<Object, R> bucket = key == null ? null : byKey.get(key);
      if (bucket != null) {
        bucket.remove(id);
      }
    }
  }

  /// Rows with their indexes. An index is built on first use, because most commands need few.
  private static final class Level<R> {
    private final Map<Object, R> rows;
    private final Map<Integer, Buckets<R>> indexes = new ConcurrentHashMap<>();

    Level(Map<Object, R> rows) {
      this.rows = rows;
    }

    Map<Object, R> bucket(int index, Function<R, @Nullable Object> keyOf, Object key) {
      return rows.isEmpty()
          ? Map.of()
          : indexes
              .computeIfAbsent(index, _ -> new Buckets<>(keyOf, rows))
              .byKey
              .getOrDefault(key, Map.of());
    }

    void set(Object id, @Nullable R row) {
      R old = row == null ? rows.remove(id) : rows.put(id, row);
      if (indexes.isEmpty()) {
        return;
      }
      for (Buckets<R> index : indexes.values()) {
        if (old != null) {
          index.remove(id, old);
        }
        if (row != null) {
          index.add(id, row);
        }
      }
    }
  }

  /// A secondary index.
  final class Index {
    private final int number = indexCount++;
    private final Function<R, @Nullable Object> keyOf;

    private Index(Function<R, @Nullable Object> keyOf) {
      this.keyOf = keyOf;
    }

    Collection<R> get(Object key) {
      return merged(base.bucket(number, keyOf, key), overlay.bucket(number, keyOf, key)).values();
    }

    Optional<R> first(Object key) {
      return visible(base.bucket(number, keyOf, key))
          .map(Map.Entry::getValue)
          .findFirst()
          .or(() -> overlay.bucket(number, keyOf, key).values().stream().findFirst());
    }

    List<R> get(Object key, Comparator<R> order) {
      return sorted(get(key), order);
    }
  }

  /// @param keyOf returns null for a row that the index omits
  Index index(Function<R, @Nullable Object> keyOf) {
    return new Index(keyOf);
  }

  private Stream<Map.Entry<Object, R>> visible(Map<Object, R> ofBase) {
    return ofBase.entrySet().stream().filter(entry -> !hidden.contains(entry.getKey()));
  }

  private Map<Object, R> merged(Map<Object, R> ofBase, Map<Object, R> ofOverlay) {
    if (ofBase.isEmpty()) {
      return ofOverlay;
    }
    if (ofOverlay.isEmpty() && hidden.isEmpty()) {
      return ofBase;
    }
    Map<Object, R> rows = LinkedHashMap.newLinkedHashMap(ofBase.size() + ofOverlay.size());
    visible(ofBase).forEach(entry -> rows.put(entry.getKey(), entry.getValue()));
    rows.putAll(ofOverlay);
    return rows;
  }

  @Nullable R get(Object id) {
    R row = overlay.rows.get(id);
    return row != null || hidden.contains(id) ? row : base.rows.get(id);
  }

  Optional<R> find(Object id) {
    return Optional.ofNullable(get(id));
  }

  boolean isEmpty() {
    return overlay.rows.isEmpty() && hidden.size() == base.rows.size();
  }

  Collection<R> all() {
    return merged(base.rows, overlay.rows).values();
  }

  List<R> all(Comparator<R> order) {
    return sorted(all(), order);
  }

  void forEach(BiConsumer<Object, R> reader) {
    merged(base.rows, overlay.rows).forEach(reader);
  }

  private static <R> List<R> sorted(Collection<R> rows, Comparator<R> order) {
    List<R> sorted = new ArrayList<>(rows);
    sorted.sort(order);
    return sorted;
  }

  /// @throws CatalogConflictException if the id is taken
  void insert(R row) {
    requireFree(get(idOf.apply(row)) == null, name + " " + idOf.apply(row));
    put(row);
  }

  /// @param found the version of the stored row
  /// @param expected the version that the caller has read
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
    changes.record(this, id, get(id));
    set(id, row);
  }

  boolean remove(Object id) {
    R old = get(id);
    if (old == null) {
      return false;
    }
    changes.record(this, id, old);
    set(id, null);
    return true;
  }

  /// Stores a row without recording a change, and returns its id.
  Object load(R row) {
    Object id = idOf.apply(row);
    set(id, row);
    return id;
  }

  /// Deletes a row without recording a change.
  void unload(Object id) {
    set(id, null);
  }

  private void set(Object id, @Nullable R row) {
    if (shared) {
      unshare();
    }
    if (base.rows.containsKey(id)) {
      hidden.add(id);
    }
    overlay.set(id, row);
  }

  /// Copies a small overlay, and folds a large one into a new base. The limit makes both cost
  /// O(sqrt(n)) for each transaction, amortized.
  private void unshare() {
    int limit = Math.max(MIN_OVERLAY, 2 * (int) Math.sqrt(base.rows.size()));
    if (overlay.rows.size() + hidden.size() <= limit) {
      overlay = new Level<>(new LinkedHashMap<>(overlay.rows));
      hidden = new HashSet<>(hidden);
    } else {
      base = base.rows.isEmpty() ? overlay : new Level<>(merged(base.rows, overlay.rows));
      overlay = new Level<>(new LinkedHashMap<>());
      hidden = new HashSet<>();
    }
    shared = false;
  }

  /// Makes this table a fork of another of the same kind.
  @SuppressWarnings("unchecked")
  void forkFrom(Table<?> other) {
    if (other.type != type) {
      throw new IllegalArgumentException(other.name + " is not " + name);
    }
    Table<R> parent = (Table<R>) other;
    base = parent.base;
    overlay = parent.overlay;
    hidden = parent.hidden;
    shared = true;
  }
}
