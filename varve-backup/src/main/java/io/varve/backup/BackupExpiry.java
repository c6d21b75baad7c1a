// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.history.RetentionDecision;
import io.varve.engine.model.Keep;
import io.varve.engine.model.KeepReason;
import io.varve.engine.recovery.BootEvidence;
import io.varve.engine.replica.ManualBackups;
import io.varve.engine.replica.ReplicaState;
import java.time.Instant;
import java.time.ZoneId;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;

/// Applies the [RetentionDecision] to the backups of one source.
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

  /// @param history oldest first
  public List<Backup> expired(List<Backup> history, Predicate<Backup> damaged, Instant now) {
    Set<String> kept = kept(history, damaged, now).keySet();
    return history.stream().filter(each -> !kept.contains(each.id())).toList();
  }

  /// The backups that stay, by their ids.
  ///
  /// @param history oldest first
  Map<String, Set<KeepReason>> kept(List<Backup> history, Predicate<Backup> damaged, Instant now) {
    if (history.isEmpty()) {
      return Map.of();
    }
    Map<String, Set<KeepReason>> pins = new HashMap<>();
    BiConsumer<Backup, KeepReason> pin =
        (backup, why) ->
            pins.computeIfAbsent(backup.id(), _ -> EnumSet.noneOf(KeepReason.class)).add(why);
    pinNeeded(history, damaged.negate(), pin);
    Keep periods =
        new Keep(0, keep.hourly(), keep.daily(), keep.weekly(), keep.monthly(), keep.yearly());
    Instant trusted = now;
    Map<Object, Set<KeepReason>> waiting = new HashMap<>();
    for (List<Backup> part : new BackupDates(history, now).recentGaps()) {
      List<Backup> before = part.subList(0, part.size() - 1);
      trusted = before.getLast().time();
      if (!periods.isNone()) {
        waiting.putAll(apply(periods, before, Map.of(), now));
      }
      if (!periods.isNone()
          || before.stream().anyMatch(each -> each.manifest().expires() != null)) {
        // The first backup after the gap records when the wait began.
        waiting.put(part.getLast().id(), Set.of());
      }
    }
    Set<String> ended = new HashSet<>();
    for (Backup each : history) {
      Instant expires = each.manifest().expires();
      if (each.hold() != null) {
        pin.accept(each, KeepReason.HELD);
      }
      if (each.manifest().isNamed()) {
        if (expires == null || expires.isAfter(trusted)) {
          pin.accept(each, KeepReason.NAMED);
        } else {
          ended.add(each.id());
        }
      }
    }
    Map<Object, Set<KeepReason>> kept = apply(keep, history, pins, now);
    Map<String, Set<KeepReason>> byId = new HashMap<>();
    for (Backup each : history) {
      Set<KeepReason> reasons =
          ended.contains(each.id())
              ? pins.get(each.id())
              : kept.getOrDefault(
                  each.id(), waiting.containsKey(each.id()) ? Set.of(KeepReason.CLOCK) : null);
      if (reasons != null) {
        byId.put(each.id(), reasons);
      }
    }
    return byId;
  }

  private Map<Object, Set<KeepReason>> apply(
      Keep rule, List<Backup> history, Map<String, Set<KeepReason>> pins, Instant now) {
    return new RetentionDecision(rule, zone, now, explicit)
        .kept(
            history.stream()
                .map(each -> state(each, pins.getOrDefault(each.id(), Set.of())))
                .toList());
  }

  private static RetentionDecision.State state(Backup backup, Set<KeepReason> pins) {
    List<Manifest.Disk> disks = backup.manifest().disks();
    return new RetentionDecision.State(
        backup.id(),
        backup.origin(),
        backup.time(),
        backup.taken(),
        backup.contents(),
        disks.stream().map(Manifest.Disk::file).collect(Collectors.toSet()),
        disks.stream().mapToLong(Manifest.Disk::generation).max().orElse(0),
        pins);
  }

  private void pinNeeded(
      List<Backup> history, Predicate<Backup> intact, BiConsumer<Backup, KeepReason> pin) {
    Backup newest = history.getLast();
    pin.accept(newest, KeepReason.NEWEST);
    BiConsumer<Backup, KeepReason> unlessNewest =
        (backup, why) -> {
          if (!backup.equals(newest)) {
            pin.accept(backup, why);
          }
        };
    BiConsumer<Predicate<Backup>, KeepReason> last =
        (kind, why) ->
            history.reversed().stream()
                .filter(kind)
                .findFirst()
                .ifPresent(each -> unlessNewest.accept(each, why));
    Predicate<Backup> complete = intact.and(BackupExpiry::hasAllDisks);
    safeguards
        .boots
        .lastGood(history, each -> each.manifest().snapshot(), Backup::taken, complete)
        .forEach(each -> unlessNewest.accept(each, KeepReason.LAST_GOOD));
    // If no backup is good, the best that there is stays.
    last.accept(intact, KeepReason.LAST_GOOD);
    last.accept(complete, KeepReason.LAST_GOOD);
    for (UUID disk : safeguards.detached) {
      Predicate<Backup> hasDisk =
          each -> each.manifest().disks().stream().anyMatch(one -> one.id().equals(disk));
      last.accept(hasDisk, KeepReason.LAST_OF_DISK);
      last.accept(hasDisk.and(intact), KeepReason.LAST_OF_DISK);
    }
  }

  private static boolean hasAllDisks(Backup backup) {
    ReplicaState state = backup.manifest().state();
    return state == null || state.missingDisks().isEmpty();
  }
}
