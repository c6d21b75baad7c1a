// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.replica.BackupTarget;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Decides whether a source may continue its backups. After a restore, two hosts have a VM of one
/// id, and the retention of each would delete the other's backups. As for a replica, the higher
/// generation wins, and of two equal ones the first to write.
///
/// @param generation for the new backup
/// @param notes for the user
record Succession(long generation, List<String> notes) {
  /// @param previous the source's newest backup
  /// @throws RefusedException if the source was superseded
  static Succession of(BackupTarget.Source source, @Nullable Backup previous, String repository) {
    long own = source.disks().stream().mapToLong(BackupTarget.Disk::generation).max().orElse(0);
    if (previous == null) {
      return new Succession(own, List.of());
    }
    List<Manifest.Disk> stored = previous.manifest().disks();
    long last = stored.stream().mapToLong(Manifest.Disk::generation).max().orElse(0);
    boolean sameDisks =
        stored.stream()
            .anyMatch(
                each -> source.disks().stream().anyMatch(disk -> disk.id().equals(each.id())));
    if (sameDisks || (own == 0 && last == 0)) {
      return new Succession(Math.max(own, last), List.of());
    }
    if (own > last || source.takeOver()) {
      return new Succession(
          Math.max(own, last + 1),
          List.of(
              "the earlier backups are of another copy of VM '%s', which can no longer add to them"
                  .formatted(source.name())));
    }
    throw new RefusedException(
        ProblemCode.CONFLICT,
        "VM '%s' was restored elsewhere, and its newest backup (%s) is of that copy"
            .formatted(source.name(), previous.label()),
        "To leave it there: varve replica forget vm:%s repo::%s. To make this host's state current instead: varve backup create vm:%1$s %2$s --take-over."
            .formatted(source.name(), repository));
  }
}
