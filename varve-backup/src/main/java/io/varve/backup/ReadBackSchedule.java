// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Json;
import io.varve.engine.file.RecordFolder;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/// How far upkeep has read a repository back (ADR 76). The packs are read in the order of their
/// ids, which are uniformly distributed, so a share of the ids is that share of the data. The
/// position advances with the time that has passed, so a drive that was away catches up.
/// Thread-safe.
public final class ReadBackSchedule {
  /// A drive that lags by more is not ready to be unplugged.
  static final Duration CATCH_UP = Duration.ofDays(2);

  private static final Duration OVERDUE = Duration.ofDays(7);
  private static final Duration SHORTEST_INTERVAL = Duration.ofHours(1);
  private static final Duration DAY = Duration.ofDays(1);
  private static final String RECORD = "verification";

  /// The number of positions. A pack's position is the start of its id.
  static final long END = 1L << 52;

  private final RecordFolder folder;
  private final Duration period;

  /// @param position where the next share begins
  /// @param until the time up to which the shares were read
  /// @param began when the current pass began
  /// @param last when data was last read; null for never
  /// @param complete when the last complete pass began, so that all data has been written or read
  ///   since then; null if there was none
  public record State(
      long position,
      Instant until,
      Instant began,
      @Nullable Instant last,
      @Nullable Instant complete) {}

  ReadBackSchedule(RecordFolder folder, Duration period) {
    this.folder = folder;
    this.period = period;
  }

  static long positionOf(Id pack) {
    return pack.a() >>> 12;
  }

  /// Null before the first upkeep with a backup.
  public @Nullable State state() throws IOException {
    return Inventory.read(
        folder,
        RECORD,
        json ->
            new State(
                Json.number(json, "position", END - 1),
                Json.time(json, "until"),
                Json.time(json, "began"),
                json.hasNonNull("last") ? Json.time(json, "last") : null,
                json.hasNonNull("complete") ? Json.time(json, "complete") : null));
  }

  private State write(State state) throws IOException {
    folder.write(
        RECORD,
        Json.object()
            .put("position", state.position)
            .put("until", state.until.toString())
            .put("began", state.began.toString())
            .put("last", Objects.toString(state.last, null))
            .put("complete", Objects.toString(state.complete, null))
            .toString());
    return state;
  }

  /// A pass is shorter than the period, because each share is read up to a day late.
  private Duration pass() {
    return period.minus(Collections.min(List.of(period.dividedBy(30), DAY)).multipliedBy(2));
  }

  /// The state from which to read now; null if nothing is due. It starts the schedule.
  @Nullable State due(Instant now, ZoneId zone) throws IOException {
    if (period.isZero()) {
      return null;
    }
    State state = state();
    if (state == null) {
      write(new State(0, now, now, null, null));
      return null;
    }
    if (state.until.isAfter(now.plus(DAY))) {
      // The clock was wrong.
      return write(new State(state.position, now.minus(DAY), now, null, null));
    }
    return state.until.plus(SHORTEST_INTERVAL).isBefore(now)
            && LocalDate.ofInstant(state.until, zone).isBefore(LocalDate.ofInstant(now, zone))
        ? state
        : null;
  }

  /// The end of what is due from the state's position. It is less than due if that is [#END].
  long target(State state, Instant now) {
    double share = (double) Duration.between(start(state, now), now).toSeconds() / seconds();
    return Math.min(END, state.position + Math.max(0, (long) Math.ceil(share * END)));
  }

  /// No absence makes more than one pass due.
  private Instant start(State state, Instant now) {
    return Collections.max(List.of(state.until, now.minus(pass())));
  }

  private long seconds() {
    return Math.max(1, pass().toSeconds());
  }

  /// Records that the packs before a position were read.
  State advance(State state, long position, Instant now) throws IOException {
    long covered = Math.round((double) (position - state.position) / END * seconds());
    Instant until = start(state, now).plusSeconds(covered);
    return write(
        position == END
            ? new State(0, until, now, now, state.began)
            : new State(position, until, state.began, now, state.complete));
  }

  /// Records a check that has read all data.
  void recordComplete(Instant began, Instant now) throws IOException {
    write(new State(0, now, now, now, began));
  }

  boolean isBehind(Instant now, Duration tolerance) throws IOException {
    State state = period.isZero() ? null : state();
    return state != null && state.until.plus(tolerance).isBefore(now);
  }

  /// True if upkeep has not kept up for a week.
  public boolean isOverdue(Instant now) throws IOException {
    return isBehind(now, OVERDUE);
  }
}
