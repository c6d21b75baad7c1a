// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Keep;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.Glob;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/// Chooses snapshots by age, by number and by pattern, for a delete. What is held or has clones is
/// left out: nobody has named it.
final class SnapshotChoice {
  private static final int NAMED = 4;

  @Option(
      names = "--older-than",
      paramLabel = "TIME",
      description = "only snapshots taken before: 30d, 2w, 2026-11-30")
  @Nullable String olderThan;

  @Option(
      names = {"--keep", "--keep-last", "--all-but"},
      paramLabel = "N|24h,7d",
      description = "keep the last N of each disk, or the newest of this many hours, days or weeks")
  @Nullable String keep;

  private int left;

  boolean isFor(List<String> names) {
    return olderThan != null || keep != null || names.stream().anyMatch(Glob::isOne);
  }

  /// A delete takes a word for one thing: where two have the name, it is refused.
  private static String exact(Session session, String name) {
    if (name.indexOf('@') >= 0 || Glob.isOne(name)) {
      return name.indexOf('/') >= 0 || name.indexOf(':') >= 0 ? name : "disk:" + name;
    }
    ScheduleSubject subject = session.varve().schedules().subject(name);
    return Shapes.word(subject.kind()) + ":" + subject.name();
  }

  /// The chosen ones by disk.
  Map<DiskAddress, List<DiskAddress>> of(Session session, List<String> names) {
    Instant before = SnapshotFind.before(session, olderThan);
    Keep kept = keep();
    List<String> exact = names.stream().map(name -> exact(session, name)).toList();
    Map<DiskAddress, List<FoundSnapshot>> all = new LinkedHashMap<>();
    for (FoundSnapshot each : FoundSnapshot.all(session.varve(), exact)) {
      all.computeIfAbsent(each.address().diskOnly(), _ -> new ArrayList<>()).add(each);
    }
    List<FoundSnapshot> needed = new ArrayList<>();
    Map<DiskAddress, List<DiskAddress>> chosen = new LinkedHashMap<>();
    all.forEach((disk, ofDisk) -> {
      for (FoundSnapshot each : past(ofDisk, kept)) {
        if (before != null && !each.view().created().isBefore(before)) {
          continue;
        }
        if (each.isNeeded()) {
          needed.add(each);
        } else {
          chosen.computeIfAbsent(disk, _ -> new ArrayList<>()).add(each.address());
        }
      }
    });
    left = needed.size();
    if (!needed.isEmpty()) {
      session.note(
          "varve: skipped because they are held or have clones: "
              + needed.stream()
                  .limit(NAMED)
                  .map(FoundSnapshot::full)
                  .collect(Collectors.joining(", "))
              + (left > NAMED ? " and %d more".formatted(left - NAMED) : ""));
    }
    return chosen;
  }

  private static List<FoundSnapshot> past(List<FoundSnapshot> all, @Nullable Keep kept) {
    return kept == null
        ? all
        : kept.past(all, each -> each.view().created(), Instant.MAX, ZoneId.systemDefault());
  }

  private @Nullable Keep keep() {
    try {
      return keep == null ? null : Keep.parse(keep);
    } catch (IllegalArgumentException e) {
      throw new UsageException(String.valueOf(e.getMessage()), "such as --keep 5");
    }
  }

  String none() {
    return left == 0 ? "no snapshot matches" : "no other snapshot matches";
  }
}
