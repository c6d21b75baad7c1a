// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.view;

import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.replica.LiveState;
import io.varve.engine.vm.VmBackup;
import java.io.Closeable;
import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The engine's part in direct backups, which read a VM's disks straight into repositories (ADR
/// 77). The VM has [Mirrors] without data, to which its schedule and its destinations belong. Every
/// method may be called from any thread.
public interface DirectVms {
  /// The note for a guest that was not quiesced, and need not be.
  String NO_AGENT = "It is only crash-consistent, because no guest agent is connected.";

  /// @param id the same in all repositories that have it
  /// @param current it is of the last run of the VM's schedule, or later
  record Backup(UUID id, String name, Instant taken, boolean current) {}

  /// A snapshot from the time when the VM's mirrors had data.
  ///
  /// @param ids of its disks' snapshots, and of their originals
  /// @param automatic a schedule or a replication took it, and no user has renamed it
  record Snapshot(String name, List<UUID> ids, boolean automatic) {}

  /// @param obstacles what needs these snapshots, each with its fix
  record Leftovers(List<Snapshot> snapshots, List<String> obstacles) {}

  /// @param state its images are valid until the reading is closed
  /// @param incomplete why the state lacks UEFI variables or TPM state of the VM; null if not
  record Capture(
      LiveState state, VmBackup.Reading reading, @Nullable RefusedException incomplete) {}

  /// Excludes other reads and restores of one VM. For one thread.
  interface Session extends Closeable {

    /// The permanent id of the VM.
    UUID id();

    /// The generation of each disk, by its id and by those of its predecessors.
    Map<UUID, Long> generations();

    /// The drives that the backups lack, a sentence each.
    List<String> notes();

    /// False if it is paused.
    boolean isRunning() throws IOException;

    boolean isOff() throws IOException;

    /// See [io.varve.engine.vm.GuestControl#hasAgent].
    boolean hasAgent() throws IOException;

    /// Replaces [VmSnapshotSpec.Quiescing#AUTO] with the mode for this guest.
    ///
    /// @param skipped receives the reason why a guest that has an agent cannot be frozen
    VmSnapshotSpec resolveQuiescing(VmSnapshotSpec spec, Consumer<String> skipped)
        throws IOException;

    /// Opens a reading, which the caller closes.
    ///
    /// @param name of the state
    /// @param automatic no user has chosen that name
    /// @param since see [VmBackup.Request#since]
    Capture capture(
        String name,
        boolean automatic,
        String description,
        VmSnapshotSpec spec,
        @Nullable String since)
        throws IOException;

    /// See [VmBackup#awaitStart].
    void awaitStart() throws IOException;
  }

  /// Fails if another process is reading the VM. Gives a new disk its record.
  Session open(String vm) throws IOException;

  /// See [io.varve.engine.vm.GuestControl#hasAgent]. The VM may have its disks in a pool.
  boolean hasAgent(String vm) throws IOException;

  /// A failure of a read, with its fix.
  VarveException explain(IOException failure);

  /// Records a complete backup.
  ///
  /// @param generation see [io.varve.engine.replica.BackupTarget.Stored#generation]
  void stored(LiveState state, String to, long generation);

  /// The last backup that a destination has got of all present disks.
  Optional<Backup> last(String vm, String to);

  /// Records that the destination still has [#last].
  void confirmed(String vm, String to);

  /// Records a loss at each of the VM's destinations, until the user accepts it.
  void recordLoss(String vm, String description);

  /// What the mirrors of a VM still have, oldest first.
  Leftovers leftovers(String vm);

  /// Deletes all data of the VM's mirrors.
  ///
  /// @param snapshots the names of [#leftovers]; it refuses if there are others by now
  /// @return the merge jobs
  List<UUID> freeMirrors(String vm, List<String> snapshots);
}
