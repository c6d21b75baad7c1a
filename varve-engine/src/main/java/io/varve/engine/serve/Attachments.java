// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.DiskAddress;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Reads and changes the attachment rows of all pools. Thread-safe; throws
/// [io.varve.engine.VarveException].
public interface Attachments {
  /// The attachments of a disk on all hosts, except those that ended with a reboot of this one.
  List<Attachment> list(DiskAddress disk);

  /// True if a server on any host has attached the disk for a guest.
  default boolean isAttached(DiskAddress disk) {
    return list(disk).stream().anyMatch(row -> !row.isRevoked());
  }

  /// The registered VM that last used the disk, or null.
  @Nullable String vmOf(DiskAddress disk);

  /// The attachments that this host made since it booted.
  ///
  /// @param pool null for all pools
  List<Attachment> local(@Nullable UUID pool);

  /// Deletes the rows that this host made before its last reboot, when their guests ended.
  void deleteStale();

  /// Moves this host's attachments to a server that now listens at another address.
  void moveServer(String from, String to);

  /// Changes the given attachments in one transaction for each pool, and returns them. Those that
  /// were revoked or deleted meanwhile are skipped.
  List<Attachment> update(List<Attachment> attachments, UnaryOperator<Attachment> change);

  /// Deletes an attachment whose clients have left. It stays while the disk migrates, and so do a
  /// pending reset and a revocation.
  void release(Attachment attachment);

  /// Marks a closed disk whose clients will reconnect, so that the next server notices writes by
  /// other programs.
  void seal(Attachment awaited);

  /// Removes processes from a revoked attachment, and deletes it with the last one. One that was
  /// taken over stays until [#acknowledgeTakeover].
  void forget(Attachment revoked, Set<ClientProcess> processes);

  /// Deletes the redo logs of a closed disk that was taken over, and records that this is done.
  void acknowledgeTakeover(Attachment taken);

  /// Revokes the attachment of a disk, whichever host has it, and waits until its server has closed
  /// the disk. The unflushed writes of a crashed server are replayed if possible, and otherwise
  /// discarded. Returns null if there was nothing to do.
  ///
  /// @throws io.varve.engine.BusyException if it is revoked, but the disk is still locked
  @Nullable Attachment revoke(DiskAddress disk);

  /// Writes the row of an open disk again if it is missing, as after a damaged metadata log was
  /// rebuilt. Returns false, with no effect, if it was revoked or replaced.
  boolean restore(Attachment attachment);

  /// Runs `close`, and marks the disk as unchanged before an operation can change it. `close` runs
  /// even if this fails; the disk then counts as changed.
  void closeRevoked(Attachment revoked, Runnable close);

  /// True if the disk of a revoked attachment still has the content that its clients last saw.
  boolean isUnchanged(Attachment revoked);

  /// Reattaches an unchanged disk for the clients of a revoked attachment. Returns false, with no
  /// effect, if it has changed.
  boolean reinstate(Attachment revoked, DiskAddress disk, String server);
}
