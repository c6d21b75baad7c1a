// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.internal.store.lifecycle.ClockJumps;
import io.varve.engine.internal.store.lifecycle.ClockRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Checks the clock before undelete periods end. If one ended more than a day ago, or upkeep saw
/// the clock jump over it, the clock may be ahead. All of them then wait for a day.
final class GraceClock {
  static final String IN_DOUBT =
      "deleted snapshots stay for another day in case the clock is wrong;"
          + " 'varve pool collect %s --now' frees them at once";

  private static final Duration DOUBT = Duration.ofDays(1);

  private final Context context;
  private final UUID pool;

  GraceClock(Context context, PoolDirectory poolDir) {
    this.context = context;
    this.pool = poolDir.row().id();
  }

  /// True if the clock can be trusted to expire these deleted snapshots.
  boolean isRight(List<DeletedRow> rows) {
    Instant now = Instant.ofEpochMilli(context.now());
    boolean late =
        rows.stream()
            .anyMatch(row -> Instant.ofEpochMilli(row.untilMillis()).plus(DOUBT).isBefore(now));
    ClockRow stored = context.read(tx -> ClockRow.of(tx, pool));
    Instant since = stored.trashDoubtedSince();
    ClockJumps clock = stored.upkeep();
    boolean jumped =
        rows.stream()
            .map(row -> Instant.ofEpochMilli(row.untilMillis()))
            .anyMatch(until -> !until.isAfter(now) && clock.doubts(until, now));
    if (!late && !jumped) {
      if (since != null) {
        record(null);
      }
      return true;
    }
    if (since == null || since.isAfter(now)) {
      record(now);
      return false;
    }
    return !jumped && !since.plus(DOUBT).isAfter(now);
  }

  private void record(@Nullable Instant since) {
    context.write(tx -> ClockRow.of(tx, pool).withTrashDoubtedSince(since).store(tx, pool));
  }
}
