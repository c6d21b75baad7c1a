// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/// The retention of backups and replicated snapshots that a command asked for: those of one day
/// count as one, and expire together.
public final class ManualBackups {
  /// More on one day come from a script. They are not protected once a later day has a backup.
  public static final int MAX_PER_DAY = 20;

  /// Ends the name of a snapshot that upkeep takes for a transfer. Destinations record only whether
  /// Varve or a user took a snapshot, so names distinguish Varve's own from each other.
  public static final String UPKEEP_SUFFIX = "-auto";

  private static final Pattern UPKEEP_NAME =
      Pattern.compile("copy-[\\d-]+" + UPKEEP_SUFFIX + "(-\\d+)*");

  private ManualBackups() {}

  /// For a snapshot that Varve took and named: true if a command's transfer took it.
  public static boolean isManual(String snapshot) {
    return !Schedule.isSnapshotName(snapshot) && !isFromUpkeep(snapshot);
  }

  /// For a snapshot that Varve took and named: true if upkeep's transfer took it.
  public static boolean isFromUpkeep(String snapshot) {
    return UPKEEP_NAME.matcher(snapshot).matches();
  }

  /// The manual backups that a rule would keep if each were the newest backup of its day. They stay
  /// in addition to those that [Keep#past] retains.
  public static <T> Set<T> kept(
      Keep rule,
      List<T> all,
      Predicate<T> manual,
      Function<T, Instant> taken,
      Instant now,
      ZoneId zone) {
    TreeMap<LocalDate, List<T>> days = new TreeMap<>();
    for (T each : all) {
      Instant time = taken.apply(each);
      if (!time.isAfter(now)) {
        days.computeIfAbsent(LocalDate.ofInstant(time, zone), _ -> new ArrayList<>()).add(each);
      }
    }
    // The first manual backup of a day represents all of them.
    Map<T, Instant> times = new HashMap<>();
    Map<T, List<T>> represented = new HashMap<>();
    List<T> counted = new ArrayList<>();
    days.forEach((day, ofDay) -> {
      List<T> manuals = ofDay.stream().filter(manual).toList();
      if (!manuals.isEmpty()) {
        T first = manuals.getFirst();
        counted.add(first);
        times.put(first, taken.apply(Collections.max(ofDay, Comparator.comparing(taken))));
        if (manuals.size() <= MAX_PER_DAY || day.equals(days.lastKey())) {
          represented.put(first, manuals);
        }
      }
      ofDay.stream().filter(manual.negate()).forEach(counted::add);
    });
    rule.past(
            counted,
            manual.negate(),
            each -> times.getOrDefault(each, taken.apply(each)),
            now,
            zone)
        .forEach(represented::remove);
    Set<T> kept = new HashSet<>();
    represented.values().forEach(kept::addAll);
    return kept;
  }
}
