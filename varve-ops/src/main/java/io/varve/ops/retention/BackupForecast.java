// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.retention;

import io.varve.backup.Backup;
import io.varve.backup.BackupExpiry;
import io.varve.backup.Repository;
import io.varve.engine.model.KeepReason;
import io.varve.engine.view.VmSchedules;
import java.time.Instant;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/// What a retention would do to the backups of one VM or disk.
public final class BackupForecast {
  /// No later backup ends these reasons.
  private static final Set<KeepReason> PERMANENT = Set.of(KeepReason.NAMED, KeepReason.HELD);

  private BackupForecast() {}

  /// @param history oldest first
  public static VmSchedules.Expiry of(
      Repository repository, List<Backup> history, BackupExpiry rule) {
    if (rule.keep().isNone()) {
      return new VmSchedules.Expiry(history.size(), times(history.stream()), List.of());
    }
    Map<String, Set<KeepReason>> reasons = repository.kept(history, rule);
    List<Backup> kept = history.stream().filter(each -> reasons.containsKey(each.id())).toList();
    return new VmSchedules.Expiry(
        history.size(),
        times(kept.stream()),
        times(
            kept.stream()
                .filter(each ->
                    Collections.disjoint(PERMANENT, reasons.getOrDefault(each.id(), Set.of())))));
  }

  private static List<Instant> times(Stream<Backup> backups) {
    return backups.map(Backup::taken).sorted().toList();
  }
}
