// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.dispatch;

import io.varve.api.Operation;
import io.varve.ops.Handler;
import io.varve.ops.Handlers;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The handler of each operation. Thread-safe.
final class HandlerTable implements Handlers {
  private record Entry(Operation<?, ?> operation, Handler<?, ?> handler) {}

  private final Map<String, Entry> entries = new LinkedHashMap<>();
  private final Set<Feature> loaded = EnumSet.noneOf(Feature.class);

  @Override
  public synchronized <Q extends Record, R> void add(
      Operation<Q, R> operation, Handler<Q, R> handler) {
    if (entries.putIfAbsent(operation.id(), new Entry(operation, handler)) != null) {
      throw new IllegalStateException("two operations have the id " + operation.id());
    }
  }

  /// The handler, or null if this process has none.
  @SuppressWarnings("unchecked") // add() accepts only matching pairs.
  synchronized <Q extends Record, R> @Nullable Handler<Q, R> find(Operation<Q, R> operation) {
    for (Feature feature : Feature.values()) {
      if (feature.name().equalsIgnoreCase(operation.feature())) {
        load(feature);
      }
    }
    if (!entries.containsKey(operation.id())) {
      loadAll();
    }
    Entry entry = entries.get(operation.id());
    return entry == null ? null : (Handler<Q, R>) entry.handler;
  }

  synchronized List<Operation<?, ?>> operations() {
    loadAll();
    return entries.values().stream().<Operation<?, ?>>map(Entry::operation).toList();
  }

  private void loadAll() {
    for (Feature feature : Feature.values()) {
      load(feature);
    }
  }

  private void load(Feature feature) {
    if (loaded.add(feature)) {
      feature.register(this);
    }
  }
}
