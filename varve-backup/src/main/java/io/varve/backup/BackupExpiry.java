// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.model.Keep;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;

/// Decides which backups of one source a rule deletes.
///
/// @param detached the ids of disks that have left the VM. The last backup of each stays
public record BackupExpiry(Keep keep, Set<UUID> detached, ZoneId zone) {
  private static long generation(Backup backup) {
    return backup.manifest().disks().stream().mapToLong(Manifest.Disk::generation).max().orElse(0);
  }

  /// The newest backup never expires. The last scheduled one and the last other one before a
  /// restore stay until they are older than the retention, because nobody has checked the restored
  /// VM whose backups would displace them.
  ///
  /// @param history oldest first
  public List<Backup> expired(List<Backup> history, Instant now) {
    Map<Backup, Instant> dates = new HashMap<>();
    history.forEach(each -> dates.put(each, each.date(history)));
    Function<Backup, Instant> date = each -> Objects.requireNonNull(dates.get(each));
    List<Backup> expired =
        new ArrayList<>(
            keep.past(history.reversed(), each -> each.manifest().scheduled(), date, now, zone));
    Map<Boolean, Backup> lastOfKind = new HashMap<>();
    for (int i = 1; i < history.size(); i++) {
      Backup previous = history.get(i - 1);
      lastOfKind.put(previous.manifest().scheduled(), previous);
      if (generation(previous) < generation(history.get(i))) {
        for (Backup last : lastOfKind.values()) {
          if (!keep.past(history.reversed(), each -> !each.equals(last), date, now, zone)
              .contains(last)) {
            expired.remove(last);
          }
        }
      }
    }
    expired.removeIf(each -> each.equals(history.getLast()));
    for (UUID disk : detached) {
      history.reversed().stream()
          .filter(each -> each.manifest().disks().stream().anyMatch(one -> one.id().equals(disk)))
          .findFirst()
          .ifPresent(expired::remove);
    }
    return expired;
  }
}
