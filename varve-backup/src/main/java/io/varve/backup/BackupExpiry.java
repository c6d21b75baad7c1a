// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.history.Chronology;
import io.varve.engine.model.Keep;
import io.varve.engine.recovery.BootEvidence;
import io.varve.engine.replica.ManualBackups;
import io.varve.engine.replica.ReplicaState;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Decides which backups of one source a rule deletes.
///
/// Whatever the rule, the last good backup stays; see [BootEvidence#lastGood].
///
/// @param explicit the command that writes a backup names the rule, which then counts each manual
///   backup separately. See [ManualBackups]
public record BackupExpiry(Keep keep, Safeguards safeguards, ZoneId zone, boolean explicit) {
  /// What only the host knows about a VM.
  ///
  /// @param detached the ids of disks that have left it. The last backup of each stays
  public record Safeguards(Set<UUID> detached, BootEvidence boots) {
    public static final Safeguards NONE = new Safeguards(Set.of(), BootEvidence.NONE);
  }

  private static long generation(Backup backup) {
    return backup.manifest().disks().stream().mapToLong(Manifest.Disk::generation).max().orElse(0);
  }

  /// The newest backup never expires. The last scheduled one and the last other one before a
  /// restore stay until they are older than the retention, because nobody has checked the restored
  /// VM whose backups would displace them.
  ///
  /// @param history oldest first
  public List<Backup> expired(List<Backup> history, Predicate<Backup> damaged, Instant now) {
    List<Backup> expired =
        new BackupDates(history, now).expired(keep, zone, (rule, some) -> past(rule, some, now));
    expired.removeIf(each -> each.equals(history.getLast()));
    if (!explicit) {
      // A manual backup that a wrong clock has dated may be from today.
      Chronology<Backup> dates = new Chronology<>(history, Backup::time, now);
      Set<Backup> dated = Set.copyOf(dates.dated());
      Instant today = now.atZone(zone).truncatedTo(ChronoUnit.DAYS).toInstant();
      expired.removeIf(
          each -> each.isManual() && !dated.contains(each) && !dates.latest(each).isBefore(today));
    }
    Predicate<Backup> intact = damaged.negate();
    expired.removeAll(
        safeguards.boots.lastGood(
            history,
            each -> each.manifest().snapshot(),
            Backup::taken,
            intact.and(BackupExpiry::hasAllDisks)));
    for (Predicate<Backup> kind : neededKinds(intact)) {
      history.reversed().stream().filter(kind).findFirst().ifPresent(expired::remove);
    }
    return expired;
  }

  private List<Backup> past(Keep rule, List<Backup> history, Instant now) {
    Map<Backup, Instant> dates = new HashMap<>();
    history.forEach(each -> dates.put(each, each.date(history)));
    Function<Backup, Instant> date = each -> Objects.requireNonNull(dates.get(each));
    List<Backup> expired =
        new ArrayList<>(
            rule.past(history.reversed(), each -> each.manifest().scheduled(), date, now, zone));
    if (!explicit) {
      expired.removeAll(ManualBackups.kept(rule, history, Backup::isManual, date, now, zone));
    }
    expired.removeIf(each -> isLastOfADisk(rule, each, history, date, now));
    Map<Boolean, Backup> lastOfKind = new HashMap<>();
    for (int i = 1; i < history.size(); i++) {
      Backup previous = history.get(i - 1);
      lastOfKind.put(previous.manifest().scheduled(), previous);
      if (generation(previous) < generation(history.get(i))) {
        for (Backup last : lastOfKind.values()) {
          if (!rule.past(history.reversed(), each -> !each.equals(last), date, now, zone)
              .contains(last)) {
            expired.remove(last);
          }
        }
      }
    }
    return expired;
  }

  /// A later backup of the same day does not displace a scheduled one whose disk it lacks.
  private boolean isLastOfADisk(
      Keep rule, Backup backup, List<Backup> history, Function<Backup, Instant> date, Instant now) {
    if (!backup.manifest().scheduled()) {
      return false;
    }
    LocalDate day = LocalDate.ofInstant(date.apply(backup), zone);
    List<Backup> later =
        history.subList(history.indexOf(backup) + 1, history.size()).stream()
            .filter(each ->
                each.manifest().scheduled()
                    && LocalDate.ofInstant(date.apply(each), zone).equals(day))
            .toList();
    Set<String> lost = files(backup);
    later.forEach(each -> lost.removeAll(files(each)));
    if (later.isEmpty() || lost.isEmpty()) {
      return false;
    }
    List<Backup> others =
        history.reversed().stream().filter(each -> !later.contains(each)).toList();
    return !rule.past(others, each -> each.manifest().scheduled(), date, now, zone)
        .contains(backup);
  }

  private static Set<String> files(Backup backup) {
    return backup.manifest().disks().stream()
        .map(Manifest.Disk::file)
        .collect(Collectors.toCollection(HashSet::new));
  }

  /// The newest backup of each kind stays.
  private List<Predicate<Backup>> neededKinds(Predicate<Backup> intact) {
    // If no backup is good, the best that there is stays.
    List<Predicate<Backup>> kinds =
        new ArrayList<>(List.of(intact, intact.and(BackupExpiry::hasAllDisks)));
    for (UUID disk : safeguards.detached) {
      Predicate<Backup> hasDisk =
          each -> each.manifest().disks().stream().anyMatch(one -> one.id().equals(disk));
      kinds.addAll(List.of(hasDisk, hasDisk.and(intact)));
    }
    return kinds;
  }

  private static boolean hasAllDisks(Backup backup) {
    ReplicaState state = backup.manifest().state();
    return state == null || state.missingDisks().isEmpty();
  }
}
