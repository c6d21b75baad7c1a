// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.model.NodeRole;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Collection;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/// Finds the snapshots and disks that read a range of a layer.
final class DamageReach {
  private static final long UNKNOWN = Long.MAX_VALUE;

  private DamageReach() {}

  private record Step(LayerRow layer, RangeSet ranges, boolean altered) {}

  /// The damaged ranges that are visible through each layer. Omits retired layers, which are never
  /// read directly.
  ///
  /// @param altered a block counts only if the layers above hold no part of it; see [ChecksumRow]
  static Map<LayerRow, RangeSet> of(
      PoolDirectory poolDir, Family family, LayerRow damaged, RangeSet ranges, boolean altered)
      throws IOException {
    Map<LayerRow, RangeSet> reached = new LinkedHashMap<>();
    Deque<Step> work = new ArrayDeque<>(List.of(new Step(damaged, ranges, altered)));
    try (LayerReader reader = new LayerReader(poolDir, family, LockMode.NONE)) {
      long end = altered && !ranges.isEmpty() ? unchangedSize(poolDir, reader, damaged) : UNKNOWN;
      while (!work.isEmpty()) {
        Step step = work.remove();
        if (step.ranges.isEmpty()) {
          continue;
        }
        boolean retired = step.layer.role() == NodeRole.RETIRED;
        if (!retired) {
          reached.put(step.layer, step.ranges);
        }
        boolean coarse = step.altered && retired;
        for (LayerRow child : family.children(step.layer.id())) {
          work.add(new Step(child, through(reader, child, step.ranges, coarse, end), coarse));
        }
      }
    }
    return reached;
  }

  /// The layer's size if it is the one that its checksums describe.
  private static long unchangedSize(PoolDirectory poolDir, LayerReader reader, LayerRow layer)
      throws IOException {
    try {
      long recorded = new ChecksumFiles(poolDir).load(layer.id()).header().size();
      return reader.layer(layer).size() == recorded ? recorded : UNKNOWN;
    } catch (ChecksumFiles.Invalid _) {
      // The verification reports that.
      return UNKNOWN;
    } catch (IOException e) {
      LayerReader.requireDamage(e);
      return UNKNOWN;
    }
  }

  /// @param end a child of at least this size reads the whole last block, even a partial one
  private static RangeSet through(
      LayerReader reader, LayerRow child, RangeSet ranges, boolean coarse, long end)
      throws IOException {
    try {
      long size = reader.layer(child).size();
      RangeSet held = reader.held(child, ranges, new RangeSet.Builder());
      RangeSet beyond = RangeSet.of(size, Long.MAX_VALUE / 2);
      return ranges
          .without(coarse ? held.roundedOut(Blocks.SIZE) : held)
          .without(coarse && size < end ? beyond.roundedOut(Blocks.SIZE) : beyond);
    } catch (IOException e) {
      if (coarse) {
        // Without the child's index, an expected change looks like damage.
        throw e;
      }
      return ranges;
    }
  }

  /// The blocks that at least one of the layers shows a part of.
  static RangeSet blocks(Collection<RangeSet> reached) {
    return reached.stream().reduce(RangeSet.NONE, RangeSet::plus).roundedOut(Blocks.SIZE);
  }
}
