// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.merge;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.internal.notes.ClockWatch;
import io.varve.engine.internal.notes.Note;
import io.varve.engine.internal.notes.Notes;
import io.varve.engine.internal.notes.NotesFile;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Checks the clock before undelete periods end. If one ended more than a day ago, or upkeep saw
/// the clock jump over it, the clock may be ahead. All of them then wait for a day.
final class GraceClock {
  static final String IN_DOUBT =
      "deleted snapshots stay for another day in case the clock is wrong;"
          + " 'varve pool collect %s --now' frees them at once";

  private static final Duration DOUBT = Duration.ofDays(1);
  private static final String KIND = "clock";
  private static final String ID = "graces";
  private static final String SINCE = "since";

  private final Context context;
  private final NotesFile notes;

  GraceClock(Context context, PoolSite site) {
    this.context = context;
    this.notes = new NotesFile(context, site);
  }

  /// True if the clock can be relied on to end the time of these.
  boolean isRight(List<DeletedRow> rows) throws IOException {
    Instant now = Instant.ofEpochMilli(context.now());
    boolean late =
        rows.stream()
            .anyMatch(row -> Instant.ofEpochMilli(row.untilMillis()).plus(DOUBT).isBefore(now));
    Instant since;
    ClockWatch clock;
    try {
      Notes noted = notes.read();
      since = noted.get(KIND, ID).time(SINCE);
      clock = ClockWatch.of(noted);
    } catch (VarveException _) {
      // Notes of a newer version, or damaged ones.
      return !late;
    }
    boolean jumped =
        rows.stream()
            .map(row -> Instant.ofEpochMilli(row.untilMillis()))
            .anyMatch(until -> !until.isAfter(now) && clock.doubts(until, now));
    if (!late && !jumped) {
      if (since != null) {
        note(null);
      }
      return true;
    }
    if (since == null || since.isAfter(now)) {
      note(now);
      return false;
    }
    return !jumped && !since.plus(DOUBT).isAfter(now);
  }

  private void note(@Nullable Instant since) throws IOException {
    notes.change(changed -> {
      if (since == null) {
        changed.remove(KIND, ID);
      } else {
        changed.put(Note.of(KIND, ID).with(SINCE, since));
      }
      return true;
    });
  }
}
