// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.store;

import io.varve.engine.ProblemCode;
import io.varve.engine.ProgressListener;
import io.varve.engine.StoreException;
import io.varve.engine.text.Count;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.Supplier;

/// Repeats the requests of a transfer while the server is unavailable. Before a transfer, and after
/// one has given up, requests fail at once, so that a wrong address or a clean-up does not wait. It
/// passes the transfer's progress on, with another phase during an outage. Thread-safe.
public final class OutageRetry implements ProgressListener {
  /// Shorter than the time for which restic's lock stays valid without a refresh.
  private static final Duration LIMIT = Duration.ofMinutes(15);

  private static final Duration TICK = Duration.ofMillis(250);
  private static final int LONGEST_PAUSE_TICKS = 60;
  private static final String PHASE = "reconnect";

  private final InstantSource clock;
  private final ProgressListener listener;
  private final Consumer<String> warnings;
  private final AtomicInteger waiting = new AtomicInteger();
  private volatile boolean transferring;
  private volatile boolean abandoned;
  private Instant nextWarning = Instant.MIN;
  private long done;
  private long total;

  public OutageRetry(InstantSource clock, ProgressListener listener, Consumer<String> warnings) {
    this.clock = clock;
    this.listener = listener;
    this.warnings = warnings;
  }

  @Override
  public synchronized void progress(String phase, long doneBytes, long totalBytes) {
    done = doneBytes;
    total = totalBytes;
    listener.progress(waiting.get() > 0 ? PHASE : phase, done, total);
  }

  /// @param pack the request reads or writes a pack, which begins a transfer
  <T> T call(boolean pack, Supplier<T> request) {
    if (pack) {
      transferring = true;
    }
    try {
      T result = request.get();
      if (pack) {
        abandoned = false;
      }
      return result;
    } catch (StoreException e) {
      if (!transferring || !isRepeatable(e)) {
        throw e;
      }
      waiting.incrementAndGet();
      try {
        return repeat(request, e);
      } catch (RuntimeException last) {
        abandoned = true;
        throw last;
      } finally {
        waiting.decrementAndGet();
      }
    }
  }

  private boolean isRepeatable(StoreException failure) {
    return !abandoned && failure.code() == ProblemCode.IO_ERROR;
  }

  private <T> T repeat(Supplier<T> request, StoreException first) {
    Instant end = clock.instant().plus(LIMIT);
    StoreException failure = first;
    for (int ticks = 2;
        clock.instant().isBefore(end);
        ticks = Math.min(2 * ticks, LONGEST_PAUSE_TICKS)) {
      warn(failure, end);
      pause(ticks);
      try {
        return request.get();
      } catch (StoreException e) {
        if (!isRepeatable(e)) {
          throw e;
        }
        failure = e;
      }
    }
    throw new StoreException(
        failure.code(),
        "%s; gave up after %d minutes".formatted(failure.reason(), LIMIT.toMinutes()),
        failure.cure());
  }

  private synchronized void warn(StoreException failure, Instant end) {
    Instant now = clock.instant();
    if (!now.isBefore(nextWarning)) {
      nextWarning = now.plus(Duration.ofMinutes(1));
      long minutes = Math.ceilDiv(Duration.between(now, end).toSeconds(), 60);
      warnings.accept(
          "%s; retrying for %s".formatted(failure.reason(), Count.of(minutes, "more minute")));
    }
  }

  private void pause(int ticks) {
    try {
      for (int i = 0; i < ticks; i++) {
        synchronized (this) {
          listener.progress(PHASE, done, total);
        }
        Thread.sleep(TICK);
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
      throw new CancellationException("the request was interrupted");
    }
  }
}
