// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Duration;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// How to take a VM's snapshot.
///
/// @param quiescing whether the guest agent freezes the file systems during the snapshot
/// @param memory the guest's memory is saved too, so that it can be resumed
/// @param freezeTimeout how long the guest may take to freeze. Null for [#DEFAULT_FREEZE_TIMEOUT],
///   or for libvirt's own setting if libvirt takes the snapshot
/// @param force take it even if the VM could not start with one more layer, or if its UEFI
///   variables or TPM state cannot be saved
/// @param kind with [SnapshotKindChoice#AUTO], a storage snapshot if the pools allow one
/// @param allExcept see [#coveringAllExcept]; null to take the disks that are in pools, whichever
///   others the VM has
public record VmSnapshotSpec(
    Quiescing quiescing,
    boolean memory,
    @Nullable Duration freezeTimeout,
    boolean force,
    SnapshotKindChoice kind,
    @Nullable Set<String> allExcept) {

  /// Whether the guest's file systems are frozen.
  public enum Quiescing {
    /// If the guest runs, its agent is connected, it is not Windows, and no memory is saved. If the
    /// freeze fails or times out, the snapshot is crash-consistent, with a warning.
    AUTO,
    /// The snapshot fails unless the guest agent accepts the freeze in time.
    ALWAYS,
    NEVER
  }

  /// Matches the time that the guest agent on Windows waits for VSS.
  public static final Duration DEFAULT_FREEZE_TIMEOUT = Duration.ofSeconds(60);

  /// A crash-consistent snapshot.
  public static final VmSnapshotSpec PLAIN = new VmSnapshotSpec(false, false);

  /// A snapshot with [Quiescing#AUTO].
  public static final VmSnapshotSpec AUTO = PLAIN.withQuiescing(Quiescing.AUTO, null);

  /// A crash-consistent snapshot with [#force], of a state that is about to be replaced.
  public static final VmSnapshotSpec FORCED = new VmSnapshotSpec(false, false, null, true);

  /// @throws IllegalArgumentException unless the timeout is between one second and one hour
  public VmSnapshotSpec {
    requireFreezeTimeout(freezeTimeout);
    allExcept = allExcept == null ? null : Set.copyOf(allExcept);
  }

  public VmSnapshotSpec(
      boolean quiesce,
      boolean memory,
      @Nullable Duration freezeTimeout,
      boolean force,
      SnapshotKindChoice kind) {
    this(quiesce ? Quiescing.ALWAYS : Quiescing.NEVER, memory, freezeTimeout, force, kind, null);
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
    return new VmSnapshotSpec(quiescing, memory, freezeTimeout, force, choice, allExcept);
  }

  /// Returns a copy with this mode and [#freezeTimeout].
  public VmSnapshotSpec withQuiescing(Quiescing mode, @Nullable Duration timeout) {
    return new VmSnapshotSpec(mode, memory, timeout, force, kind, allExcept);
  }

  /// Returns a copy that is refused unless it covers every writable disk. It leaves out these
  /// devices, the VM's stored exclusions, and disks that are marked with `snapshot='no'`.
  public VmSnapshotSpec coveringAllExcept(Set<String> devices) {
    return new VmSnapshotSpec(quiescing, memory, freezeTimeout, force, kind, devices);
  }

  /// True for [Quiescing#ALWAYS].
  public boolean quiesce() {
    return quiescing == Quiescing.ALWAYS;
  }

  static void requireFreezeTimeout(@Nullable Duration timeout) {
    if (timeout != null
        && (timeout.toSeconds() < 1 || timeout.compareTo(Duration.ofHours(1)) > 0)) {
      throw new IllegalArgumentException("the freeze timeout is out of range: use 1s to 1h");
    }
  }

  /// The requested consistency level.
  public Consistency asked() {
    return memory ? Consistency.MEMORY : quiesce() ? Consistency.QUIESCED : Consistency.CRASH;
  }
}
