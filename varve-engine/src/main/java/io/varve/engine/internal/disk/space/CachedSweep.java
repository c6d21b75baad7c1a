// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.internal.disk.space.LayerSpaces.LayerSpace;
import io.varve.engine.model.NodeRole;
import java.io.IOException;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Objects;

/// Runs a [SpaceSweep] over only the ranges that the active layers map.
///
/// All figures are sums over guest ranges. The result for empty active layers is cached until the
/// frozen layers change. The active layers correct it: the frozen runs that overlap them are swept
/// once with them and once without, and the difference is added.
final class CachedSweep {
  private final LayerSpaces spaces;
  private final List<SpaceTree.Node> nodes;
  private final int[] end;
  private final BitSet live;

  /// See [SpaceSweep] for `end` and `live`.
  CachedSweep(LayerSpaces spaces, List<SpaceTree.Node> nodes, int[] end, BitSet live) {
    this.spaces = spaces;
    this.nodes = nodes;
    this.end = end;
    this.live = live;
  }

  /// @param name distinguishes the cached results for different sets of readers
  SpaceSweep run(String name, int focus) throws IOException {
    if (focus >= 0
        || nodes.stream().anyMatch(node -> node.inside() != null || node.said() == null)
        || !hasManyRuns(layers(true))) {
      return new SpaceSweep(end, live, runs(RangeSet.ALL, true), focus).run();
    }
    long[] figures = spaces.derived(name, layers(true), shape(), () -> incremental(name));
    return new SpaceSweep(end, live, new LayerRuns[0], -1).withFigures(figures);
  }

  private long[] incremental(String name) throws IOException {
    List<LayerSpace> frozen = layers(false);
    if (!hasManyRuns(frozen)) {
      return figures(RangeSet.ALL, true);
    }
    long[] sum =
        spaces
            .derived(name + " frozen", frozen, shape(), () -> figures(RangeSet.ALL, false))
            .clone();
    RangeSet written = written(0, nodes.size());
    if (!written.isEmpty()) {
      long[] with = figures(written, true);
      long[] without = figures(written, false);
      Arrays.setAll(sum, i -> sum[i] + with[i] - without[i]);
    }
    return sum;
  }

  /// The ranges that the active layers among these nodes map. Divide and conquer keeps this cheap
  /// for a thousand clones.
  private RangeSet written(int from, int to) throws IOException {
    if (to - from > 1) {
      int middle = (from + to) >>> 1;
      return written(from, middle).plus(written(middle, to));
    }
    SpaceTree.Node node = nodes.get(from);
    return isActive(node)
        ? RangeSet.of(runsOf(node)).within(RangeSet.of(0, node.size()))
        : RangeSet.NONE;
  }

  private long[] figures(RangeSet ranges, boolean withActive) throws IOException {
    return new SpaceSweep(end, live, runs(ranges, withActive), -1).run().figures();
  }

  private LayerRuns[] runs(RangeSet ranges, boolean withActive) throws IOException {
    LayerRuns[] runs = new LayerRuns[nodes.size()];
    for (int i = 0; i < runs.length; i++) {
      SpaceTree.Node node = nodes.get(i);
      if (isActive(node)) {
        runs[i] = withActive ? runsOf(node) : new LayerRuns().hidingAfter(node.size());
      } else {
        runs[i] = runsOf(node).overlapping(ranges);
      }
    }
    return runs;
  }

  private LayerRuns runsOf(SpaceTree.Node node) throws IOException {
    LayerSpaces.Inside inside = node.inside();
    LayerSpace usage = node.said();
    return inside != null ? inside.covers() : usage != null ? spaces.runs(usage) : LayerRuns.NONE;
  }

  /// The inputs of a sweep other than the runs.
  private long[] shape() {
    long[] shape = new long[2 * end.length];
    for (int i = 0; i < end.length; i++) {
      shape[2 * i] = live.get(i) ? end[i] : -end[i];
      shape[2 * i + 1] = isActive(nodes.get(i)) ? nodes.get(i).size() : -1;
    }
    return shape;
  }

  private List<LayerSpace> layers(boolean withActive) {
    return nodes.stream()
        .filter(node -> withActive || !isActive(node))
        .map(node -> Objects.requireNonNull(node.said()))
        .toList();
  }

  private static boolean hasManyRuns(List<LayerSpace> layers) {
    return layers.stream().anyMatch(layer -> layer.loadedRuns() == null);
  }

  private static boolean isActive(SpaceTree.Node node) {
    return node.layer().role() == NodeRole.ACTIVE;
  }
}
