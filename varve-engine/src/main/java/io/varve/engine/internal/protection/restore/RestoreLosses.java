// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.ProgressListener;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.replica.SnapshotContent;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.IntStream;

/// Collects the losses that a damaged replica causes in one restore.
final class RestoreLosses {
  private final ProgressListener listener;
  private final Set<String> lost = new LinkedHashSet<>();
  private final Map<UUID, List<SnapshotContent.Extent>> damaged = new HashMap<>();

  RestoreLosses(ProgressListener listener) {
    this.listener = listener;
  }

  /// Records a snapshot or a file that is left out, and warns about it once.
  void lost(String item) {
    if (lost.add(item)) {
      listener.warning(item + " is damaged in the source, and is not restored");
    }
  }

  List<String> lost() {
    return List.copyOf(lost);
  }

  boolean isLost(String item) {
    return lost.contains(item);
  }

  /// Records the ranges of a snapshot that were replaced with zeros.
  void damaged(UUID snapshot, RangeSet ranges) {
    damaged.put(
        snapshot,
        IntStream.range(0, ranges.count())
            .mapToObj(
                i -> new SnapshotContent.Extent(ranges.start(i), ranges.end(i) - ranges.start(i)))
            .toList());
  }

  Map<UUID, List<SnapshotContent.Extent>> damaged() {
    return Map.copyOf(damaged);
  }
}
