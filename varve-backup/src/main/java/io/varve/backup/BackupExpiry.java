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

/// Decides which backups of one source a rule deletes.
///
/// @param detached the ids of disks that have left the VM. The last backup of each stays
public record BackupExpiry(Keep keep, Set<UUID> detached, ZoneId zone) {
  /// The newest backup never expires.
  ///
  /// @param history oldest first
  public List<Backup> expired(List<Backup> history, Instant now) {
    Map<Backup, Instant> dates = new HashMap<>();
    history.forEach(each -> dates.put(each, each.date(history)));
    List<Backup> expired =
        new ArrayList<>(
            keep.past(
                history.reversed(),
                each -> each.manifest().scheduled(),
                each -> Objects.requireNonNull(dates.get(each)),
                now,
                zone));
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
