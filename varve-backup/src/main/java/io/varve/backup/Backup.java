// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import io.varve.engine.history.RetentionDecision;
import io.varve.engine.history.Timestamps;
import io.varve.engine.replica.ManualBackups;
import java.time.Instant;
import java.util.Comparator;
import org.jspecify.annotations.Nullable;

/// A restic snapshot that Varve wrote.
///
/// @param id of its snapshot file, in hexadecimal
/// @param time when it was written
/// @param tree the id of its tree blob
/// @param contents a hash of its disks and of its VM's files; null if it is not recorded
/// @param hold the reason for its hold, which may be empty; null unless a user has placed one
public record Backup(
    String id,
    Instant time,
    String tree,
    Manifest manifest,
    @Nullable String contents,
    @Nullable String hold) {
  /// Oldest first, among the backups of one source.
  public static final Comparator<Backup> ORDER =
      Comparator.comparingLong((Backup each) -> each.manifest.sequence())
          .thenComparing(Backup::time)
          .thenComparing(Backup::id);

  /// When its snapshot was taken; see [Timestamps#corrected].
  public Instant taken() {
    return Timestamps.corrected(manifest.taken(), time);
  }

  /// The time that retention goes by. A scheduled backup belongs to the period of its snapshot,
  /// even if it was written later, as after a revert.
  Instant date() {
    return manifest.scheduled() ? taken() : time;
  }

  /// True for the state from before a restore, which is no part of its VM's history.
  public boolean isSaved() {
    return manifest.sequence() == Manifest.SAVED;
  }

  RetentionDecision.Origin origin() {
    if (manifest.scheduled()) {
      return RetentionDecision.Origin.SCHEDULE;
    }
    return manifest.automatic() && ManualBackups.isFromUpkeep(manifest.snapshot())
        ? RetentionDecision.Origin.UPKEEP
        : RetentionDecision.Origin.MANUAL;
  }

  /// The eight digits that restic prints.
  public String shortId() {
    return id.substring(0, 8);
  }

  /// Such as `shop@monday`.
  public String label() {
    return manifest.name() + "@" + manifest.snapshot();
  }
}
