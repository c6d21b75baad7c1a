// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/// Ranges of guest offsets, in ascending order with gaps between them. Immutable.
public final class RangeSet {
  public static final RangeSet NONE = new RangeSet(new long[0]);
  public static final RangeSet ALL = new RangeSet(new long[] {0, Long.MAX_VALUE});

  /// Alternating start and end offsets.
  private final long[] edges;

  private RangeSet(long[] edges) {
    this.edges = edges;
  }

  /// The ranges that a layer maps.
  static RangeSet of(LayerRuns runs) {
    Builder ranges = new Builder();
    for (int run = 0; run < runs.count(); run++) {
      ranges.add(runs.start(run), runs.end(run));
    }
    return ranges.build();
  }

  /// Empty unless `end` is after `start`.
  public static RangeSet of(long start, long end) {
    return start < end ? new RangeSet(new long[] {start, end}) : NONE;
  }

  /// Takes ranges in the order of their starts. They may touch or overlap.
  public static final class Builder {
    private long[] edges = new long[16];
    private int count;

    public void add(long start, long end) {
      if (count > 0 && start <= edges[count - 1]) {
        edges[count - 1] = Math.max(end, edges[count - 1]);
      } else if (start < end) {
        edges = count == edges.length ? Arrays.copyOf(edges, 2 * count) : edges;
        edges[count++] = start;
        edges[count++] = end;
      }
    }

    public RangeSet build() {
      return new RangeSet(Arrays.copyOf(edges, count));
    }
  }

  /// The intersection.
  public RangeSet within(RangeSet other) {
    return without(without(other));
  }

  /// Widens each range to multiples of `unit`.
  public RangeSet roundedOut(long unit) {
    Builder ranges = new Builder();
    for (int i = 0; i < count(); i++) {
      ranges.add(start(i) / unit * unit, Math.ceilDiv(end(i), unit) * unit);
    }
    return ranges.build();
  }

  public boolean isEmpty() {
    return edges.length == 0;
  }

  public long bytes() {
    long bytes = 0;
    for (int i = 0; i < count(); i++) {
      bytes += end(i) - start(i);
    }
    return bytes;
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof RangeSet set && Arrays.equals(edges, set.edges);
  }

  @Override
  public int hashCode() {
    return Arrays.hashCode(edges);
  }

  public RangeSet plus(RangeSet other) {
    return combine(other, false);
  }

  /// Returns the set difference: the ranges in this set that are not in `other`.
  public RangeSet without(RangeSet other) {
    return combine(other, true);
  }

  private RangeSet combine(RangeSet other, boolean less) {
    long[] result = new long[edges.length + other.edges.length];
    int count = 0;
    int mine = 0;
    int its = 0;
    boolean inside = false;
    while (mine < edges.length || its < other.edges.length) {
      long next = Math.min(at(edges, mine), at(other.edges, its));
      mine += at(edges, mine) == next && mine < edges.length ? 1 : 0;
      its += at(other.edges, its) == next && its < other.edges.length ? 1 : 0;
      boolean in = mine % 2 == 1;
      boolean itsIn = its % 2 == 1;
      boolean now = less ? in && !itsIn : in || itsIn;
      if (now != inside) {
        inside = now;
        result[count++] = next;
      }
    }
    return new RangeSet(Arrays.copyOf(result, count));
  }

  private static long at(long[] edges, int index) {
    return index < edges.length ? edges[index] : Long.MAX_VALUE;
  }

  public int count() {
    return edges.length / 2;
  }

  public long start(int range) {
    return edges[2 * range];
  }

  public long end(int range) {
    return edges[2 * range + 1];
  }
}
