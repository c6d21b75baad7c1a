// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.model.Keep;
import io.varve.engine.replica.BackupTarget;
import java.io.IOException;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Deletes the backups that a [BackupExpiry] selects. Retention deletes no backup anywhere else.
record ExpiryRunner(
    Inventory inventory,
    LossDetector losses,
    CheckRunner checks,
    BackupHolds holds,
    Repository.Environment environment) {
  /// Changes nothing.
  ///
  /// @param history of one source, oldest first
  private List<Backup> preview(List<Backup> history, BackupExpiry expiry) {
    return expiry.expired(history, inventory::isIncomplete, environment.clock().instant());
  }

  /// @param history ends with a backup that has just been written
  /// @return the backups that it has deleted
  List<Backup> afterBackup(List<Backup> history, Keep keep, Repository.Retention rule, ZoneId zone)
      throws IOException {
    return delete(preview(history, expiry(keep, rule, zone)));
  }

  /// See [Repository#expireWhenFull]. It takes no lock, which may not fit either: deleting a
  /// snapshot file cannot make a prune delete too much.
  List<Backup> whenFull(
      BackupTarget.Source source, BackupList list, Repository.Retention rule, ZoneId zone)
      throws IOException {
    UUID id = Succession.identity(source, list);
    List<Backup> history = list.of(id);
    if (history.isEmpty()) {
      return List.of();
    }
    // It refuses a source that was superseded.
    Succession.of(source, history.getLast(), losses.entry().name());
    Keep keep = rule.choose(inventory.rule(id, history.getLast()));
    BackupExpiry expiry = keep == null ? null : expiry(keep, rule, zone);
    if (expiry == null || preview(history, expiry).isEmpty()) {
      return List.of();
    }
    // No new backup has shown that the newest one is complete.
    List<Backup> broken = checks.checkWithoutLock(history::contains, false).incomplete();
    Instant now = environment.clock().instant();
    return delete(
        expiry.expired(
            history, each -> broken.contains(each) || inventory.isIncomplete(each), now));
  }

  private static BackupExpiry expiry(Keep keep, Repository.Retention rule, ZoneId zone) {
    return new BackupExpiry(keep, rule.safeguards(), zone, rule.isExplicit());
  }

  /// Spares those that are being read. An interrupted live restore reads none, and its hold keeps
  /// the data.
  private List<Backup> delete(List<Backup> selected) throws IOException {
    List<Backup> expired = new ArrayList<>(selected);
    if (!expired.isEmpty()) {
      for (BackupHolds.Hold hold : holds.active(environment)) {
        expired.removeIf(each -> hold.reader() != null && each.tree().equals(hold.backup().tree()));
      }
    }
    for (Backup each : expired) {
      losses.delete(each);
    }
    return expired;
  }

  /// Tells the user that a backup has expired.
  static String describe(Backup expired, List<Backup> kept) {
    return kept.stream().anyMatch(each -> each.label().equals(expired.label()))
        ? "deleted %s, an earlier backup named %s; the newer one stays"
            .formatted(expired.shortId(), expired.label())
        : "deleted the expired backup " + expired.label();
  }
}
