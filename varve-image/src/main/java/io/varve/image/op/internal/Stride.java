// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

/// Adapts the lookup length during an index traversal, and rounds results to whole clusters. The
/// length doubles whenever a result fills it, so long extents need few lookups and short ones cause
/// no long scans.
final class Stride {
  private static final long MOST = 1L << 40;

  private final long cluster;
  private final long size;
  private long next;

  /// @param size of the disk, whose last cluster counts as whole
  Stride(long cluster, long size) {
    this.cluster = cluster;
    this.size = size;
    this.next = cluster;
  }

  /// The length of the next lookup at `at`.
  long ahead(long at) {
    return Math.min(next, size - at);
  }

  /// Records the length of a result, and returns it rounded down to whole clusters.
  ///
  /// @param at cluster aligned
  long whole(long at, long length) {
    next =
        length >= next ? Math.min(2 * next, MOST) : Math.max(cluster, length / cluster * cluster);
    return at + length == size ? length : length / cluster * cluster;
  }
}
