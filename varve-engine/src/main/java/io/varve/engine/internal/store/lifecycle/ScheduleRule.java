// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.model.AwayLimits;
import io.varve.engine.model.Cadence;
import io.varve.engine.model.HistoryPolicy;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import java.time.Duration;
import java.time.LocalTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The stored form of a schedule: `keep=24h,7d every=1h stop=90 quiesce=yes freeze-timeout=60`.
///
/// Rules are parsed on use, so one that this version cannot read stops only its own disks.
public final class ScheduleRule {
  private static final String NAMED = "named";

  private ScheduleRule() {}

  public static String encode(Schedule schedule, CreatorRights rights) {
    Duration timeout = schedule.freezeTimeout();
    HistoryPolicy history = schedule.history();
    List<String> away = history.away().values();
    return "keep=%s every=%s stop=%d%s%s%s%s%s%s%s%s"
        .formatted(
            schedule.keep(),
            schedule.every(),
            schedule.stopAt(),
            schedule.at() == null ? "" : " at=" + schedule.at().toSecondOfDay(),
            schedule.quiesce() ? " quiesce=yes" : "",
            timeout == null ? "" : " freeze-timeout=" + timeout.toSeconds(),
            history.destKeep() == null ? "" : " dest-keep=" + history.destKeep(),
            history.offload() ? " offload=yes" : "",
            schedule.group() == null ? "" : " group=" + schedule.group(),
            away.isEmpty() ? "" : " away=" + String.join(",", away),
            rights.pools() == null ? "" : " pools=" + rights.encode());
  }

  /// See [io.varve.engine.view.VmSchedules#named]. It also accepts a rule that cannot be parsed.
  public static List<String> named(String rule, Keep destKeep) {
    return !hasDestKeep(rule, destKeep)
        ? List.of()
        : words(rule)
            .filter(word -> word.startsWith(NAMED + "="))
            .flatMap(word -> Stream.of(word.substring(NAMED.length() + 1).split(",", -1)))
            .toList();
  }

  /// Changes nothing but [#named], and only if the rule has this retention for its destinations.
  public static String withNamed(String rule, Keep destKeep, List<String> destinations) {
    if (!hasDestKeep(rule, destKeep)) {
      return rule;
    }
    return words(rule)
            .filter(word -> !word.startsWith(NAMED + "="))
            .collect(Collectors.joining(" "))
        + (destinations.isEmpty() ? "" : " " + NAMED + "=" + String.join(",", destinations));
  }

  private static boolean hasDestKeep(String rule, Keep destKeep) {
    // 0.4.0 stored months as `m`.
    return words(rule)
        .map(word -> word.replaceAll("(\\d)m\\b", "$1mo"))
        .anyMatch(("dest-keep=" + destKeep)::equals);
  }

  private static Stream<String> words(String rule) {
    return Stream.of(rule.split(" ", -1));
  }

  private static Map<String, String> settings(String rule) {
    Map<String, String> values = new HashMap<>();
    for (String word : StoredValues.printable(rule).split(" ", -1)) {
      int equals = word.indexOf('=');
      if (equals < 0) {
        throw new IllegalArgumentException("'" + word + "' is not a setting");
      }
      values.put(word.substring(0, equals), word.substring(equals + 1));
    }

    return values;
  }

  /// @throws IllegalArgumentException if this version cannot read the rule
  public static CreatorRights rights(String rule) {
    return CreatorRights.decode(settings(rule).get("pools"));
  }

  /// @throws IllegalArgumentException if this version cannot read the rule
  public static Schedule parse(String rule, ScheduleSubject subject) {
    Map<String, String> values = settings(rule);
    String at = values.get("at");
    String stop = values.get("stop");
    String timeout = values.get("freeze-timeout");
    String destKeep = values.get("dest-keep");
    String away = values.get("away");
    return new Schedule(
        subject,
        Keep.parse(values.getOrDefault("keep", "")),
        Cadence.parse(values.getOrDefault("every", "")),
        stop == null ? Schedule.USUAL_STOP : Integer.parseInt(stop),
        "yes".equals(values.get("quiesce")),
        timeout == null ? null : Duration.ofSeconds(Integer.parseInt(timeout)),
        new HistoryPolicy(
            destKeep == null ? null : Keep.parse(destKeep),
            "yes".equals(values.get("offload")),
            away == null ? AwayLimits.NONE : AwayLimits.parse(List.of(away.split(",", -1)))),
        at == null ? null : LocalTime.MIDNIGHT.plusSeconds(Integer.parseInt(at)),
        values.get("group"));
  }
}
