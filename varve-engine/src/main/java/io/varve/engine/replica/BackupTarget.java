// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import java.io.IOException;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Stores snapshots outside any pool. The engine selects or takes them, holds them as the base of
/// the next backup, and records the target like the destination of a replica.
public interface BackupTarget {
  /// One atomic snapshot of a VM, or a snapshot of a disk without one.
  ///
  /// @param name of the VM or the disk
  /// @param id the permanent id of the VM or the disk
  /// @param state without memory; null for a disk. Its members have the names of `disks`
  /// @param reader of a snapshot in a pool: a [ReplicaReader] that verifies checksums, and refuses
  ///   known damage
  /// @param takeOver continue the backups even if another host has restored the VM
  /// @param settings see [Replicas.Settings]; null to keep those of the previous backup
  /// @param expires when a snapshot that a user has named expires; null for never
  record Source(
      String name,
      UUID id,
      @Nullable ReplicaState state,
      List<Disk> disks,
      StateFiles reader,
      boolean takeOver,
      @Nullable String settings,
      @Nullable Instant expires) {}

  /// @param name unique in its [Source]
  /// @param address its name in [Source#reader]
  /// @param generation see [ReplicaDisk#generation]
  /// @param history all of its snapshots; any of them can be the base of the changes
  /// @param family the id that it shares with its fast clones and its original
  /// @param isClone it is backed by a snapshot of another disk
  /// @param predecessors the IDs of the disks whose backups it continues
  record Disk(
      String name,
      String address,
      UUID id,
      long generation,
      ReplicaSnapshot snapshot,
      List<ReplicaSnapshot> history,
      UUID family,
      boolean isClone,
      List<UUID> predecessors) {}

  /// @param isNew false if the target already had this backup
  /// @param bytes that were uploaded, by [Disk#name]
  /// @param notes what else the target did, one sentence each
  /// @param generation that of the backup; the source's disks are raised to it
  /// @param snapshots the names of those in the source's complete backups, by disk id and snapshot
  ///   id
  record Stored(
      boolean isNew,
      Map<String, Long> bytes,
      List<String> notes,
      long generation,
      Map<UUID, Map<UUID, String>> snapshots) {}

  /// Returns when the backup is complete and durable.
  Stored store(Source source) throws IOException;
}
