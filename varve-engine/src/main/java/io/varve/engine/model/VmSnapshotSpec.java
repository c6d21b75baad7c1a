// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// How to take a VM's snapshot.
///
/// @param quiesce the guest agent freezes the file systems during the snapshot
/// @param memory the guest's memory is saved too, so that it can be resumed
/// @param freezeTimeout how long the guest may take to freeze. Null for [#DEFAULT_FREEZE_TIMEOUT],
///   or for libvirt's own setting if libvirt takes the snapshot
/// @param force take it even if the VM could not start with one more layer, or if its UEFI
///   variables or TPM state cannot be saved
/// @param kind with [SnapshotKindChoice#AUTO], a storage snapshot if the pools allow one
public record VmSnapshotSpec(
    boolean quiesce,
    boolean memory,
    @Nullable Duration freezeTimeout,
    boolean force,
    SnapshotKindChoice kind) {
  /// Matches the time that the guest agent on Windows waits for VSS.
  public static final Duration DEFAULT_FREEZE_TIMEOUT = Duration.ofSeconds(60);

  /// A crash-consistent snapshot.
  public static final VmSnapshotSpec PLAIN = new VmSnapshotSpec(false, false);

  /// A crash-consistent snapshot with [#force], of a state that is about to be replaced.
  public static final VmSnapshotSpec FORCED = new VmSnapshotSpec(false, false, null, true);

  /// @throws IllegalArgumentException unless the timeout is between one second and one hour
  public VmSnapshotSpec {
    requireFreezeTimeout(freezeTimeout);
  }

  public VmSnapshotSpec(
      boolean quiesce, boolean memory, @Nullable Duration freezeTimeout, boolean force) {
    this(quiesce, memory, freezeTimeout, force, SnapshotKindChoice.AUTO);
  }

  public VmSnapshotSpec(boolean quiesce, boolean memory, @Nullable Duration freezeTimeout) {
    this(quiesce, memory, freezeTimeout, false);
  }

  public VmSnapshotSpec(boolean quiesce, boolean memory) {
    this(quiesce, memory, null);
  }

  /// Returns a copy that asks for this kind of snapshot.
  public VmSnapshotSpec withKind(SnapshotKindChoice choice) {
    return new VmSnapshotSpec(quiesce, memory, freezeTimeout, force, choice);
  }

  static void requireFreezeTimeout(@Nullable Duration timeout) {
    if (timeout != null
        && (timeout.toSeconds() < 1 || timeout.compareTo(Duration.ofHours(1)) > 0)) {
      throw new IllegalArgumentException("the freeze timeout is out of range: use 1s to 1h");
    }
  }

  /// The requested consistency level.
  public Consistency asked() {
    return memory ? Consistency.MEMORY : quiesce ? Consistency.QUIESCED : Consistency.CRASH;
  }
}
