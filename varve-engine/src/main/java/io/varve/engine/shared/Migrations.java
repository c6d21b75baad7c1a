// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.shared;

import io.varve.engine.DiskAddress;
import io.varve.engine.serve.Attachment;
import io.varve.engine.serve.ClientProcess;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Records live migrations in the pools. Thread-safe; throws [io.varve.engine.VarveException].
///
/// Only the source changes a migration, with one metadata transaction for each pool. Every change
/// may be repeated after a crash. A migration ends for a disk as soon as its owner changes in any
/// other way, such as a takeover.
public interface Migrations {
  /// The migrations of all hosts.
  List<Migration> list();

  /// The migration of a disk, with only that disk; null if there is none. Reads only its pool.
  @Nullable Migration ofDisk(UUID pool, UUID disk);

  /// Begins a migration from this host, after the operations in progress on the disks have ended.
  ///
  /// @throws io.varve.engine.RefusedException if a disk is not in a shared pool
  /// @throws io.varve.engine.BusyException if one is migrating, or another host owns it
  Migration begin(
      @Nullable String vm,
      List<DiskAddress> disks,
      Host target,
      Migration.Mode mode,
      @Nullable ClientProcess process);

  /// Records that the guest is on the target. This cannot be undone.
  ///
  /// @throws io.varve.engine.BusyException if the migration has ended
  void markArrived(Migration migration);

  /// Identifies this host's server as the owner of an attachment.
  Attachment.Owner self(String server);

  /// Gives the disks of an arrived guest to the target. The transaction that changes the owner also
  /// revokes the attachment here, and creates one for the target's server.
  ///
  /// @param clients the target's processes that use the disks
  /// @param close closes the served disks; called while no operation runs on them
  void handOver(
      Migration migration, Attachment.Owner receiver, Set<ClientProcess> clients, Runnable close);

  /// Ends a migration, and leaves its disks with the source.
  ///
  /// @param force also if the guest has arrived; the attachments are revoked then
  /// @throws io.varve.engine.BusyException if it has arrived
  void abort(Migration migration, boolean force);
}
