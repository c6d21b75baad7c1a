// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.core;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffOp;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Arranges the states of an imported image as a tree of layers.
///
/// Varve's images record the parent of each internal snapshot. For other images, the parent is the
/// earlier state that differs least. The choice affects only the space used, never the contents.
final class InsideTree {
  /// The number of most recent states that are considered as a parent.
  private static final int MOST_COMPARED = 16;

  private final Context context;
  private final UUID first;
  private final List<State> states = new ArrayList<>();

  private InsideTree(Context context, UUID first) {
    this.context = context;
    this.first = first;
  }

  /// A state and the layer that it becomes.
  ///
  /// @param snapshot the internal snapshot; null for the current state and for a layer of a chain
  /// @param active true for the current state
  /// @param view its contents
  /// @param parent its backing state, or null for the root
  /// @param name the storage snapshot's name; empty for the active layer
  /// @param when its creation time
  record State(
      @Nullable InternalSnapshot snapshot,
      boolean active,
      Chain view,
      @Nullable State parent,
      UUID layer,
      UUID id,
      String name,
      long when) {
    @Nullable UUID parentLayer() {
      return parent == null ? null : parent.layer;
    }
  }

  /// All states, parents first, ending with the current state.
  ///
  /// @param first the ID for the root layer
  static List<State> of(Context context, Qcow2Layer image, UUID first) throws IOException {
    InsideTree tree = new InsideTree(context, first);
    List<InternalSnapshot> taken = new ArrayList<>(image.snapshots().list());
    taken.sort(Comparator.comparing(InternalSnapshot::takenAt));
    Set<String> names = new HashSet<>();
    for (InternalSnapshot snapshot : taken) {
      tree.add(
          snapshot, image.snapshots().view(snapshot), FreeNames.derive(snapshot.name(), names));
    }
    tree.add(null, image, "");
    return tree.states;
  }

  /// The states of a backing chain. Each backing file becomes a snapshot named after the file.
  static List<State> ofChain(Context context, Chain disk, UUID first) throws IOException {
    List<Layer> layers = disk.layers();
    List<State> states = new ArrayList<>();
    Set<String> names = new HashSet<>();
    for (int depth = layers.size() - 1; depth >= 0; depth--) {
      Path file = Path.of(layers.get(depth).name());
      String name = String.valueOf(file.getFileName()).replaceFirst("\\.[^.]*$", "");
      states.add(
          new State(
              null,
              depth == 0,
              Chain.of(layers.subList(depth, layers.size())),
              states.isEmpty() ? null : states.getLast(),
              states.isEmpty() ? first : context.newId(),
              context.newId(),
              depth == 0 ? "" : FreeNames.derive(name, names),
              depth == 0 ? context.now() : Files.getLastModifiedTime(file).toMillis()));
    }
    return states;
  }

  private void add(@Nullable InternalSnapshot snapshot, Layer layer, String name)
      throws IOException {
    Chain view = Chain.of(List.of(layer));
    State parent = recorded(snapshot);
    long when = snapshot == null ? context.now() : snapshot.takenAt().toEpochMilli();
    states.add(
        new State(
            snapshot,
            snapshot == null,
            view,
            parent == null ? nearest(view) : parent,
            states.isEmpty() ? first : context.newId(),
            context.newId(),
            name,
            when));
  }

  /// The parent that the image records.
  private @Nullable State recorded(@Nullable InternalSnapshot snapshot) {
    for (State state : states) {
      InternalSnapshot earlier = state.snapshot;
      if (earlier == null) {
        continue;
      }
      InternalSnapshot.Lineage own = snapshot == null ? earlier.lineage() : snapshot.lineage();
      boolean fits =
          own != null && (snapshot == null ? own.current() : earlier.id().equals(own.parentId()));
      if (fits) {
        return state;
      }
    }
    return null;
  }

  private @Nullable State nearest(Chain view) throws IOException {
    State best = null;
    long least = Long.MAX_VALUE;
    List<State> latest = states.subList(Math.max(0, states.size() - MOST_COMPARED), states.size());
    for (State state : latest.reversed()) {
      long bytes = DiffOp.total(between(state.view, view)).dataBytes();
      if (bytes < least) {
        best = state;
        least = bytes;
      }
    }
    return best;
  }

  /// If `to` is deeper, `from` is its backing chain. Otherwise both are states of one file, in
  /// which equal host offsets imply equal data.
  static DiffOp.Sides between(Chain from, Chain to) {
    int more = to.depth() - from.depth();
    return more > 0
        ? new DiffOp.Sides(from, 0, to, more, false)
        : new DiffOp.Sides(from, 1, to, 1, true);
  }
}
