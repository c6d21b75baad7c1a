// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.retention;

import io.varve.api.ApiException;
import io.varve.api.Problem;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.engine.text.Count;
import io.varve.engine.view.VmSchedules;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// What a new retention costs, compared with the old one.
///
/// @param before [Keep#NONE] if everything was kept
/// @param formerEvery the interval that went with `before`
/// @param every the interval of the coming snapshots or backups
/// @param expiry what `after` does to the stored states now
public record RetentionChange(
    Keep before,
    Cadence formerEvery,
    Keep after,
    Cadence every,
    VmSchedules.Expiry expiry,
    Instant now) {
  private static final Duration HORIZON = Duration.ofDays(7);
  private static final int MAX_STEPS = 200;

  /// A plain count reaches less far back if the interval is shorter.
  public static boolean isShorter(Keep before, Cadence formerEvery, Keep after, Cadence every) {
    return !after.isNone()
        && (before.isNone()
            || !after.covers(before)
            || (before.last() > 0 && length(every).compareTo(length(formerEvery)) < 0));
  }

  private static Duration length(Cadence every) {
    return every.unit().getDuration().multipliedBy(every.count());
  }

  private boolean isShorter() {
    return isShorter(before, formerEvery, after, every);
  }

  /// The number of states that stay now, and that go within a week, earlier than they would have.
  public int deletedSoon() {
    ZoneId zone = ZoneId.systemDefault();
    List<Instant> all = new ArrayList<>(expiry.expiring().stream().distinct().toList());
    List<Instant> formerly = new ArrayList<>(all);
    Instant formerTime = formerEvery.next(now, zone);
    Set<Instant> lost = new HashSet<>();
    Instant time = every.next(now, zone);
    for (int step = 0;
        isShorter() && step < MAX_STEPS && !time.isAfter(now.plus(HORIZON));
        step++) {
      all.add(time);
      for (int i = 0; i < MAX_STEPS && !formerTime.isAfter(time); i++) {
        formerly.add(formerTime);
        formerTime = formerEvery.next(formerTime, zone);
      }
      Set<Instant> expired = new HashSet<>(after.past(all, each -> each, time, zone));
      if (!before.isNone()) {
        before.past(formerly, each -> each, time, zone).forEach(expired::remove);
      }
      lost.addAll(expired);
      time = every.next(time, zone);
    }
    return (int) expiry.expiring().stream().filter(lost::contains).count();
  }

  public boolean isDestructive() {
    return isShorter() && expiry.deleted() + deletedSoon() > 0;
  }

  /// Such as `deletes 2 of 5 backups and 1 more within a week`.
  public String describe(String noun) {
    int soon = deletedSoon();
    return "deletes %d of %s%s"
        .formatted(
            expiry.deleted(),
            Count.of(expiry.stored(), noun),
            soon == 0 ? "" : " and %d more within a week".formatted(soon));
  }

  /// @param subject whose states they are
  /// @throws ApiException if it [is destructive][#isDestructive]
  public void requireHarmless(String subject, String noun) {
    if (isDestructive()) {
      throw new ApiException(
          Problem.of(
              409,
              "not-confirmed",
              "%s: retention %s %s".formatted(subject, after, describe(noun)),
              "To accept that, set `confirmed`."));
    }
  }
}
