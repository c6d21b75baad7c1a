// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.catalog.LayerRow;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;

/// Consecutive layers of a chain that are merged in one pass, so that no data is copied twice.
///
/// @param top the layer whose identity survives
/// @param gone the layers directly below it, top first
public record MergeRange(LayerRow top, List<LayerRow> gone) {
  /// All layers, top first.
  public List<LayerRow> rows() {
    List<LayerRow> rows = new ArrayList<>(gone.size() + 1);
    rows.add(top);
    rows.addAll(gone);
    return rows;
  }

  /// The range without its top layer. Requires at least three layers.
  public MergeRange beneath() {
    return new MergeRange(gone.getFirst(), gone.subList(1, gone.size()));
  }

  public boolean holds(Set<UUID> ids) {
    return gone.stream().anyMatch(row -> ids.contains(row.id()));
  }
}
