// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.schedule;

import io.varve.api.ApiException;
import io.varve.api.schedule.KeptSnapshot;
import io.varve.api.schedule.PreviewRetention;
import io.varve.api.schedule.RetentionPeriod;
import io.varve.api.schedule.RetentionPreview;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.Keep;
import io.varve.ops.OperationContext;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/// Computes which snapshots a retention rule keeps once its schedule has run for long enough.
public final class RetentionTimeline {
  private static final int MAX_SNAPSHOTS = 10_000;

  private RetentionTimeline() {}

  static RetentionPreview preview(PreviewRetention request, OperationContext context) {
    Keep keep;
    Cadence every;
    try {
      keep = Keep.parse(request.keep());
      every = request.every() == null ? Cadence.of(keep) : Cadence.parse(request.every());
    } catch (IllegalArgumentException e) {
      throw ScheduleHandlers.invalid(e);
    }
    if (keep.last() + keep.hourly() + keep.daily() + keep.weekly() + keep.monthly() + keep.yearly()
        > MAX_SNAPSHOTS) {
      throw ApiException.usage(
          "`keep` has more than %d snapshots, which is too many to preview"
              .formatted(MAX_SNAPSHOTS),
          "preview smaller counts");
    }
    ZoneId zone = ZoneId.systemDefault();
    return new RetentionPreview(
        keep.toString(),
        every.toString(),
        zone.getId(),
        kept(keep, every, context.clock().instant(), zone));
  }

  /// How far a rule reaches back once it has been applied for long enough.
  public static Duration reach(Keep keep, Cadence every, Instant now) {
    List<KeptSnapshot> kept = kept(keep, every, now, ZoneId.systemDefault());
    return kept.isEmpty()
        ? Duration.ZERO
        : Duration.between(kept.getLast().taken(), kept.getFirst().taken());
  }

  /// Newest first.
  static List<KeptSnapshot> kept(Keep keep, Cadence every, Instant now, ZoneId zone) {
    Map<Instant, List<RetentionPeriod>> kept = new TreeMap<>(Comparator.reverseOrder());
    for (RetentionPeriod period : RetentionPeriod.values()) {
      Rule rule = rule(keep, every, period);
      Instant taken = every.begin(now, zone);
      for (int i = 0; i < rule.count() && !taken.isBefore(Instant.EPOCH); i++) {
        kept.computeIfAbsent(taken, _ -> new ArrayList<>()).add(period);
        // The newest snapshot before this period.
        taken = every.begin(rule.period().begin(taken, zone).minusNanos(1), zone);
      }
    }
    return kept.entrySet().stream()
        .map(each -> new KeptSnapshot(each.getKey(), each.getValue()))
        .toList();
  }

  private record Rule(int count, Cadence period) {}

  private static Rule rule(Keep keep, Cadence every, RetentionPeriod period) {
    return switch (period) {
      case LAST -> new Rule(keep.last(), every);
      case HOURLY -> new Rule(keep.hourly(), Cadence.HOURLY);
      case DAILY -> new Rule(keep.daily(), Cadence.DAILY);
      case WEEKLY -> new Rule(keep.weekly(), new Cadence(1, ChronoUnit.WEEKS));
      case MONTHLY -> new Rule(keep.monthly(), new Cadence(1, ChronoUnit.MONTHS));
      case YEARLY -> new Rule(keep.yearly(), new Cadence(1, ChronoUnit.YEARS));
    };
  }
}
