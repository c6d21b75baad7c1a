// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.history;

import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/// Finds the states of one history that a wrong clock has dated. All that is known about such a
/// state is that it was taken between its correctly dated neighbours.
///
/// If a state is dated before its predecessors, the first matching row applies:
///
/// | The predecessors | Misdated are |
/// |---|---|
/// | begin with a forward jump, and fit into the time before the state | the predecessors |
/// | are in the future | the predecessors, unless the clock is behind now |
/// | are in the past | the state |
///
/// The newest states are also misdated while they are in the future. Immutable.
public final class Chronology<T> {
  private static final List<Cadence> PERIODS =
      List.of(
          new Cadence(1, ChronoUnit.HOURS),
          new Cadence(1, ChronoUnit.DAYS),
          new Cadence(1, ChronoUnit.WEEKS),
          new Cadence(1, ChronoUnit.MONTHS),
          new Cadence(1, ChronoUnit.YEARS));

  private final List<T> states;
  private final List<Instant> dates;
  private final Instant now;

  /// The positions of the correctly dated states. Their dates never decrease.
  private final BitSet trusted = new BitSet();

  /// The states before this position may have the true dates, and all later ones those of a clock
  /// that is still behind.
  private int undecided;

  /// @param oldestFirst by descent or by sequence number
  /// @param date what the clock showed
  public Chronology(List<T> oldestFirst, Function<T, Instant> date, Instant now) {
    this.states = List.copyOf(oldestFirst);
    this.dates = states.stream().map(date).toList();
    this.now = now;
    for (int i = 0; i < states.size(); i++) {
      classify(i);
    }
    distrustFuture(Instant.MIN);
  }

  private void classify(int state) {
    Instant date = dates.get(state);
    int last = trusted.length() - 1;
    int anchor = last;
    while (anchor >= 0 && dates.get(anchor).isAfter(date)) {
      anchor = trusted.previousSetBit(anchor - 1);
    }
    if (anchor != last && !wasAhead(anchor, date) && distrustFuture(date)) {
      undecided = state;
    }
    if (wasAhead(anchor, date)) {
      trusted.clear(anchor + 1, state);
    }

    trusted.set(state, trusted.length() - 1 == anchor);
  }

  /// True if the states after the anchor look like those of a clock that jumped ahead, and was
  /// corrected before `next`.
  private boolean wasAhead(int anchor, Instant next) {
    int last = trusted.length() - 1;
    if (anchor < 0 || anchor == last) {
      return false;
    }
    Instant first = dates.get(trusted.nextSetBit(anchor + 1));
    Duration lasted = Duration.between(first, dates.get(last));
    Duration available = Duration.between(dates.get(anchor), next);
    return Duration.between(next, first).compareTo(Timestamps.JUMP) > 0
        && lasted.compareTo(available.plus(Timestamps.SKEW)) <= 0;
  }

  /// True if a trusted state was dated after both now and this limit.
  private boolean distrustFuture(Instant limit) {
    int length = trusted.length();
    for (int i = length - 1;
        i >= 0 && isFuture(i) && dates.get(i).isAfter(limit);
        i = trusted.previousSetBit(i - 1)) {
      trusted.clear(i);
    }
    return trusted.length() < length;
  }

  private boolean isFuture(int state) {
    return dates.get(state).isAfter(now);
  }

  /// The correctly dated states, oldest first.
  public List<T> dated() {
    return trusted.stream().mapToObj(states::get).toList();
  }

  /// The latest time at which a state can have been taken.
  public Instant latest(T state) {
    int next = trusted.nextSetBit(states.indexOf(state));
    return next < 0 ? now : dates.get(next);
  }

  /// The date of the successor that replaces a state's own. Empty unless that is known to be wrong.
  public Optional<Instant> replacement(T state) {
    int position = states.indexOf(state);
    int next = position < undecided ? -1 : trusted.nextSetBit(position);
    return next > position ? Optional.of(dates.get(next)) : Optional.empty();
  }

  /// The states that a rule does not keep, oldest first. A misdated state displaces no other, and
  /// stays as long as the rule would keep it at any time between its neighbours.
  ///
  /// @param scheduled see [Keep#past]
  /// @param rule returns those of some states that `keep` does not retain, by their own dates
  public List<T> expired(
      Keep keep, Predicate<T> scheduled, ZoneId zone, UnaryOperator<List<T>> rule) {
    Set<T> amongDated = new HashSet<>(rule.apply(dated()));
    // Which side of a contradiction is wrong is a guess, so the dates as recorded must agree.
    Set<T> asRecorded =
        trusted.cardinality() == states.size() ? amongDated : new HashSet<>(rule.apply(states));
    List<T> expired = new ArrayList<>();
    for (int i = 0; i < states.size(); i++) {
      T state = states.get(i);
      boolean certain = trusted.get(i) && i >= undecided;
      if ((!trusted.get(i) || amongDated.contains(state))
          && (isFuture(i) || asRecorded.contains(state))
          && (certain || isOutlived(i, keep, scheduled, zone))) {
        expired.add(state);
      }
    }
    return expired;
  }

  /// True if the correctly dated successors of a state take every place that it could have.
  private boolean isOutlived(int state, Keep keep, Predicate<T> scheduled, ZoneId zone) {
    int before = trusted.previousSetBit(state - 1);
    if (state >= undecided && before >= 0 && scheduled.test(states.get(state))) {
      return fill(successors(state, scheduled), keep, dates.get(before), 0, zone);
    }
    // The periods of a clock that is behind begin at other times than the true ones.
    int extra = state < undecided ? 1 : 0;
    return fill(successors(state, scheduled), keep, null, extra, zone)
        || (!scheduled.test(states.get(state))
            && fill(successors(state, scheduled.negate()), keep, null, extra, zone));
  }

  private List<Instant> successors(int state, Predicate<T> kind) {
    return trusted.stream()
        .filter(each -> each > state && kind.test(states.get(each)))
        .mapToObj(dates::get)
        .toList();
  }

  /// @param earliest a state cannot be the last of a period that has both this time and its
  ///   successor. That is not relied on for the rule's shortest period
  private static boolean fill(
      List<Instant> successors, Keep keep, @Nullable Instant earliest, int extra, ZoneId zone) {
    if (successors.isEmpty() || successors.size() < keep.last()) {
      return false;
    }
    int[] counts = {keep.hourly(), keep.daily(), keep.weekly(), keep.monthly(), keep.yearly()};
    boolean shortest = true;
    for (int i = 0; i < counts.length; i++) {
      if (counts[i] == 0) {
        continue;
      }
      Cadence period = PERIODS.get(i);
      List<Instant> taken =
          successors.stream().map(each -> period.begin(each, zone)).distinct().toList();
      boolean eligible =
          shortest || earliest == null || !period.begin(earliest, zone).equals(taken.getFirst());
      if (eligible && taken.size() < counts[i] + extra) {
        return false;
      }
      shortest = false;
    }
    return true;
  }

  /// The result of [#before].
  ///
  /// @param state null if none is known to be early enough
  /// @param uncertain a predecessor of that state has a later date than was asked for, and may be
  ///   the one that is right
  /// @param skipped later states that are misdated, and may be early enough too
  public record Choice<T>(@Nullable T state, boolean uncertain, List<T> skipped) {
    /// What the user must know about this choice.
    public List<String> warnings(Function<T, String> label) {
      List<String> warnings = new ArrayList<>();
      if (uncertain && state != null) {
        warnings.add(
            "%s may be later than the selected time: the clock was set back before it was taken"
                .formatted(label.apply(state)));
      }
      if (!skipped.isEmpty()) {
        warnings.add(
            "not selected, because a wrong clock has dated %s: %s"
                .formatted(
                    skipped.size() == 1 ? "it" : "them",
                    String.join(", ", skipped.stream().map(label).toList())));
      }
      return warnings;
    }
  }

  /// Selects the newest state that was taken no later than a time.
  ///
  /// @param date as for the constructor
  /// @param taken the time of a state's contents, which is not after its date
  public static <T> Choice<T> before(
      Instant time,
      List<T> oldestFirst,
      Function<T, Instant> date,
      Function<T, Instant> taken,
      Instant now) {
    Instant present = now.plus(Timestamps.SKEW);
    // The clock of the host that restores may be behind.
    return new Chronology<>(oldestFirst, date, time.isAfter(present) ? time : present)
        .choose(time, taken);
  }

  private Choice<T> choose(Instant time, Function<T, Instant> taken) {
    int chosen = -1;
    Instant best = Instant.MIN;
    int firstTooLate = states.size();
    for (int i : trusted.stream().toArray()) {
      Instant contents = taken.apply(states.get(i));
      if (contents.isAfter(time)) {
        firstTooLate = Math.min(firstTooLate, i);
      } else if (!contents.isBefore(best)) {
        chosen = i;
        best = contents;
      }
    }
    boolean uncertain =
        IntStream.range(0, chosen)
            .anyMatch(i ->
                !trusted.get(i) && dates.get(i).isAfter(time) && (!isFuture(i) || i < undecided));
    return new Choice<>(
        chosen < 0 ? null : states.get(chosen),
        uncertain,
        IntStream.range(chosen + 1, firstTooLate).mapToObj(states::get).toList());
  }
}
