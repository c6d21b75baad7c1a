// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.integrity;

import io.varve.engine.DiskAddress;
import io.varve.engine.replica.SnapshotContent;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Finds and repairs bit rot. Pools on external storage have no checksums. Every method may be
/// called from any thread and throws [io.varve.engine.VarveException].
public interface Integrity {
  /// Verifies the layers whose size or modification time has changed, and computes the checksums
  /// that are missing. It blocks no other operation, and reads nothing if there are neither.
  ScrubResult update(ScrubSpec spec);

  /// Verifies the existing checksums, records the damage, and computes the missing checksums.
  ScrubResult scrub(ScrubSpec spec);

  /// For a caller that has the snapshot open, and copies parts of it.
  ReadVerifier verifier(DiskAddress snapshot);

  /// Replaces the checksums of everything with recorded damage by those of its present data. Later
  /// transfers include the blocks that have changed.
  RepairResult accept(ScrubSpec spec);

  /// Repairs the layers with recorded damage. It writes only data that matches its checksum, and
  /// keeps what it overwrites in the pool's `set-aside` directory.
  RepairResult repair(ScrubSpec spec, RepairSource source);

  /// Records as damaged each block of a snapshot that differs from its original, so that [#repair]
  /// overwrites it.
  void adopt(DiskAddress snapshot, SnapshotContent original);

  /// The same for a file of a VM state.
  ///
  /// @param checksum the CRC32C of the original
  void adopt(String pool, UUID state, String file, long checksum);

  /// True if [#accept] has approved a change to this snapshot's data.
  boolean hasAcceptedChange(String pool, UUID snapshot);

  /// The snapshots whose files were written before they had checksums, one for each. Nothing can
  /// show what has changed, so they stay usable, and are listed until [#accept] or their deletion.
  List<Damage> earlyWrites(String pool);

  /// Returns the recorded checksum status of a pool. Opens images only if there is damage.
  IntegrityStatus status(String pool);

  /// @param schedule null to remove it
  void schedule(String pool, @Nullable ScrubSchedule schedule);
}
