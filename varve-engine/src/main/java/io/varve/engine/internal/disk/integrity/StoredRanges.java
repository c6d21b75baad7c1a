// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.internal.disk.space.RangeSet;
import java.util.ArrayList;
import java.util.List;

/// Guest ranges as a field of a row.
final class StoredRanges {
  private static final int MAX_RANGES = 256;

  private StoredRanges() {}

  /// A superset with few enough ranges for a row.
  static RangeSet widened(RangeSet ranges) {
    RangeSet stored = ranges;
    for (long unit = 2L * Blocks.SIZE; stored.count() > MAX_RANGES; unit *= 2) {
      stored = stored.roundedOut(unit);
    }
    return stored;
  }

  static List<String> edges(RangeSet ranges) {
    List<String> edges = new ArrayList<>();
    for (int i = 0; i < ranges.count(); i++) {
      edges.add(Long.toString(ranges.start(i)));
      edges.add(Long.toString(ranges.end(i)));
    }
    return edges;
  }

  static RangeSet of(List<String> edges) {
    RangeSet.Builder ranges = new RangeSet.Builder();
    for (int i = 0; i + 1 < edges.size(); i += 2) {
      ranges.add(Long.parseLong(edges.get(i)), Long.parseLong(edges.get(i + 1)));
    }
    return ranges.build();
  }
}
