// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/// Keeps one client from flooding the log: a few distinct messages a minute pass. Thread-safe.
final class LimitedLog implements Consumer<String> {
  static final int MAX_MESSAGES = 10;
  static final Duration PERIOD = Duration.ofMinutes(1);

  private final String prefix;
  private final Consumer<String> log;
  private final LongSupplier nanoTime;
  private final Set<String> recent = new HashSet<>();
  private long periodStart;

  LimitedLog(String prefix, Consumer<String> log, LongSupplier nanoTime) {
    this.prefix = prefix;
    this.log = log;
    this.nanoTime = nanoTime;
  }

  @Override
  public synchronized void accept(String message) {
    long now = nanoTime.getAsLong();
    if (recent.isEmpty() || now - periodStart >= PERIOD.toNanos()) {
      recent.clear();
      periodStart = now;
    }
    if (recent.size() < MAX_MESSAGES && recent.add(message)) {
      boolean last = recent.size() == MAX_MESSAGES;
      log.accept(prefix + message + (last ? " (suppressing further messages for now)" : ""));
    }
  }
}
