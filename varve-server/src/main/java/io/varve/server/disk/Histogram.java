// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import java.util.concurrent.atomic.LongAdder;

/// Counts durations in buckets. Thread-safe.
public final class Histogram {
  private final long[] bounds;
  private final LongAdder[] counts;
  private final LongAdder sum = new LongAdder();

  /// @param bounds upper bounds of the buckets, ascending; one more bucket has no bound
  Histogram(long[] bounds) {
    this.bounds = bounds;
    this.counts = new LongAdder[bounds.length + 1];
    for (int i = 0; i < counts.length; i++) {
      counts[i] = new LongAdder();
    }
  }

  void add(long nanos) {
    int at = 0;
    while (at < bounds.length && nanos > bounds[at]) {
      at++;
    }
    counts[at].increment();
    sum.add(nanos);
  }

  /// The number of buckets, including the unbounded one.
  public int classes() {
    return counts.length;
  }

  /// In nanoseconds; `Long.MAX_VALUE` for the last bucket.
  public long bound(int at) {
    return at < bounds.length ? bounds[at] : Long.MAX_VALUE;
  }

  public long count(int at) {
    return counts[at].sum();
  }

  /// The sum of all durations, in nanoseconds.
  public long sum() {
    return sum.sum();
  }
}
