// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import java.util.Arrays;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.LongAdder;

/// Counts a disk's requests and their latencies since the server started. Thread-safe.
public final class DiskMeter {
  /// A kind of request.
  public enum Request {
    READ,
    WRITE,
    FLUSH,
    ZERO,
    TRIM
  }

  /// Upper bounds of the latency buckets, in nanoseconds. One more bucket has no bound.
  private static final long[] BOUNDS = {
    10_000,
    25_000,
    50_000,
    100_000,
    250_000,
    500_000,
    1_000_000,
    2_500_000,
    5_000_000,
    10_000_000,
    25_000_000,
    50_000_000,
    100_000_000,
    250_000_000,
    1_000_000_000
  };

  private final Histogram[] requests = new Histogram[Request.values().length];
  private final LongAdder[] bytes = new LongAdder[requests.length];
  private final Histogram pauses = new Histogram(BOUNDS);
  private final LongAdder throttled = new LongAdder();
  private volatile boolean directIo;

  /// The highest latency during the current snapshot; negative if none is being taken.
  private final AtomicLong longest = new AtomicLong(-1);

  public DiskMeter() {
    for (int i = 0; i < requests.length; i++) {
      requests[i] = new Histogram(BOUNDS);
      bytes[i] = new LongAdder();
    }
  }

  void record(Request request, long start, long length) {
    long duration = System.nanoTime() - start;
    requests[request.ordinal()].add(duration);
    bytes[request.ordinal()].add(length);
    if (request != Request.FLUSH && longest.get() >= 0) {
      longest.accumulateAndGet(duration, (seen, now) -> seen < 0 ? seen : Math.max(seen, now));
    }
  }

  void opened(boolean direct) {
    directIo = direct;
  }

  /// True if the disk bypassed the page cache when it was last opened.
  public boolean directIo() {
    return directIo;
  }

  void throttled(long nanos) {
    throttled.add(nanos);
  }

  /// The total time for which requests were delayed by the disk's limits.
  public long throttledNanos() {
    return throttled.sum();
  }

  /// The sum of all latencies, which exclude delays by the disk's limits.
  long busyNanos() {
    return Arrays.stream(requests).mapToLong(Histogram::sum).sum();
  }

  /// Starts tracking the highest latency.
  void snapshotBegins() {
    longest.set(0);
  }

  /// Records and returns the highest latency since [#snapshotBegins].
  long snapshotEnds() {
    long nanos = Math.max(0, longest.getAndSet(-1));
    pauses.add(nanos);
    return nanos;
  }

  public Histogram requests(Request request) {
    return requests[request.ordinal()];
  }

  public long bytes(Request request) {
    return bytes[request.ordinal()].sum();
  }

  /// The highest latency during each snapshot, excluding flushes.
  public Histogram pauses() {
    return pauses;
  }
}
