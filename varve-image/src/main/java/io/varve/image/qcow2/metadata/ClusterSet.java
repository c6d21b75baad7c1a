// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import java.util.Collections;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/// A sparse set of host cluster indexes, such as those that hold metadata. It stores ranges, so
/// memory use depends on the number of structures rather than on their length or the file's. Not
/// thread-safe; guarded by the layer's lock.
public final class ClusterSet {
  /// Maps the start of each range to its exclusive end. Adjacent ranges are coalesced.
  private final TreeMap<Long, Long> stretches = new TreeMap<>();

  /// An upper bound on all ranges. Most newly allocated clusters are beyond it.
  private long bound;

  public void add(long cluster) {
    add(cluster, 1);
  }

  public void add(long first, long count) {
    long from = first;
    long to = first + count;
    for (Map.Entry<Long, Long> old = stretches.floorEntry(to);
        old != null && old.getValue() >= from;
        old = stretches.floorEntry(to)) {
      from = Math.min(from, old.getKey());
      to = Math.max(to, old.getValue());
      stretches.remove(old.getKey());
    }
    if (from < to) {
      stretches.put(from, to);
      bound = Math.max(bound, to);
    }
  }

  /// Adds those of these clusters that another set has.
  public void addCommon(ClusterSet other, long first, long count) {
    for (long hit = other.first(first, count); hit >= 0; ) {
      long end =
          Math.min(
              first + count, Objects.requireNonNull(other.stretches.floorEntry(hit)).getValue());
      add(hit, end - hit);
      hit = other.first(end, first + count - end);
    }
  }

  public void remove(long cluster) {
    remove(cluster, 1);
  }

  public void remove(long first, long count) {
    long end = first + count;
    for (Map.Entry<Long, Long> old = stretches.lowerEntry(end);
        old != null && old.getValue() > first;
        old = stretches.lowerEntry(end)) {
      long from = old.getKey();
      long to = old.getValue();
      stretches.remove(from);
      if (from < first) {
        stretches.put(from, first);
      }
      if (to > end) {
        stretches.put(end, to);
      }
    }
  }

  /// The start and exclusive end of each range, in ascending order.
  public Map<Long, Long> stretches() {
    return Collections.unmodifiableMap(stretches);
  }

  public boolean isEmpty() {
    return stretches.isEmpty();
  }

  public boolean contains(long cluster) {
    return first(cluster, 1) >= 0;
  }

  /// The first of `count` clusters from `first` on that is in the set, or -1.
  public long first(long first, long count) {
    if (first >= bound) {
      return -1;
    }
    Map.Entry<Long, Long> last = stretches.lowerEntry(first + count);
    if (count == 0 || last == null || last.getValue() <= first) {
      return -1;
    }
    Map.Entry<Long, Long> before = stretches.floorEntry(first);
    return before != null && before.getValue() > first ? first : stretches.higherKey(first);
  }
}
