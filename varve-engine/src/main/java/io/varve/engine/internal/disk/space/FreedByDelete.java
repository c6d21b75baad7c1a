// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.MergeRange;
import io.varve.engine.internal.store.tree.Plan;
import io.varve.engine.model.NodeRole;
import io.varve.image.op.internal.KnownHoles;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Estimates the space that deleting one disk or snapshot would free, according to its [Plan].
public final class FreedByDelete {
  private final SpaceTree tree;
  private final Map<UUID, LayerSpaces.LayerSpace> usage = new HashMap<>();

  public FreedByDelete(SpaceTree tree) {
    this.tree = tree;
    for (SpaceTree.Node node : tree.nodes()) {
      if (node.said() != null) {
        usage.put(node.layer().id(), node.said());
      }
    }
  }

  /// Returns the bytes, or null if a file is unreadable. A disk includes its snapshots.
  public @Nullable Long of(SpaceTree.Node node) {
    if (node.inside() != null) {
      return node.space().allocatedBytes() + node.space().indexBytes();
    }
    Family family = tree.family();
    LayerRow row = node.layer();
    Plan plan =
        row.role() == NodeRole.ACTIVE
            ? Plan.ofDelete(family, family.layersOf(row.disk()), false)
            : Plan.ofDelete(family, List.of(row), true);
    try {
      long freed = 0;
      for (LayerRow gone : plan.removed()) {
        LayerSpaces.LayerSpace layer = usage.get(gone.id());
        freed += layer == null ? 0 : layer.space().allocatedBytes();
      }
      for (MergeRange run : plan.runs()) {
        freed += merged(run);
      }
      return freed;
    } catch (IOException | VarveException _) {
      return null;
    }
  }

  private long merged(MergeRange run) throws IOException {
    List<UUID> ids = new ArrayList<>(run.gone().stream().map(LayerRow::id).toList());
    ids.add(run.top().id());
    UUID base = run.gone().getLast().parent();
    if (base != null) {
      ids.add(base);
    }
    if (!usage.keySet().containsAll(ids)) {
      return estimate(run, KnownHoles.NONE);
    }
    List<LayerSpaces.LayerSpace> layers = ids.stream().map(usage::get).toList();
    long[] merged = {run.gone().size()};
    return tree.spaces()
        .derived("merge", layers, merged, () -> new long[] {estimate(run, holes(run))})[0];
  }

  /// The usage lists what each layer maps, so the estimate need not scan the indexes again.
  private KnownHoles holes(MergeRange run) throws IOException {
    List<LayerRuns> runs = new ArrayList<>();
    for (LayerRow row : run.rows()) {
      runs.add(tree.spaces().runs(Objects.requireNonNull(usage.get(row.id()))));
    }
    return (layer, position) -> runs.get(layer).nextMapped(position);
  }

  private long estimate(MergeRange run, KnownHoles holes) throws IOException {
    try (OpenRun open = OpenRun.look(tree.poolDir(), run, holes)) {
      return open.freed(open.merge().cost(0));
    }
  }
}
