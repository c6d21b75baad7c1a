// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import java.util.concurrent.atomic.LongAdder;

/// I/O counters for one or more storages. Thread-safe and non-blocking.
public final class IoCounters {
  private final LongAdder reads = new LongAdder();
  private final LongAdder readBytes = new LongAdder();
  private final LongAdder writes = new LongAdder();
  private final LongAdder writeBytes = new LongAdder();
  private final LongAdder flushes = new LongAdder();
  private final LongAdder punches = new LongAdder();
  private final LongAdder punchedBytes = new LongAdder();

  void read(long bytes) {
    reads.increment();
    readBytes.add(bytes);
  }

  void write(long bytes) {
    writes.increment();
    writeBytes.add(bytes);
  }

  void flush() {
    flushes.increment();
  }

  void punch(long bytes) {
    punches.increment();
    punchedBytes.add(bytes);
  }

  /// Returns the current counts. A concurrent call may be only partly included.
  public IoCounts snapshot() {
    return new IoCounts(
        reads.sum(),
        readBytes.sum(),
        writes.sum(),
        writeBytes.sum(),
        flushes.sum(),
        punches.sum(),
        punchedBytes.sum());
  }
}
