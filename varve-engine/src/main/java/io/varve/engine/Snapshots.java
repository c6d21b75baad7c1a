// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DeletedView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotTree;
import io.varve.engine.model.SnapshotView;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Manages snapshots, the named point-in-time states of a disk. A snapshot is not a backup, because
/// it is on the same storage as its disk. Thread-safe; throws [VarveException].
public interface Snapshots {
  /// Takes a snapshot of the disk's current state. The cost of a storage snapshot does not depend
  /// on the disk's size.
  SnapshotView create(DiskAddress disk, String name, SnapshotKindChoice kind);

  /// Takes a snapshot with a description and an expiry time. They commit together: no crash leaves
  /// the snapshot without them.
  ///
  /// @throws InvalidRequestException if the description is invalid, the time has passed, or the
  ///   remark is marked as scheduled
  SnapshotView create(
      DiskAddress disk, String name, SnapshotKindChoice kind, SnapshotRemark remark);

  /// The tree of the disk, clones included.
  ///
  /// @param withSpace read the space of each layer (opens each file)
  SnapshotTree tree(DiskAddress disk, boolean withSpace);

  /// All snapshots of the disk by time.
  List<SnapshotView> list(DiskAddress disk);

  SnapshotView show(DiskAddress snapshot);

  /// Reverts the disk to a snapshot, keeping all other nodes of the tree.
  ///
  /// @param keepAs the name of a snapshot of the replaced state. If it is null and that state has
  ///   changes, it is kept as `before-revert-HHMM`, which expires after 24 hours. If that is not
  ///   possible, as on a full file system, the state is lost, and the [ProgressListener] gets a
  ///   warning
  DiskView revert(DiskAddress snapshot, @Nullable String keepAs);

  /// Like [#revert], but the writes since the last snapshot are lost.
  DiskView revertAndDiscard(DiskAddress snapshot);

  /// Deletes a snapshot without waiting for a merge. Dependent disks and snapshots never prevent
  /// this. The name is removed immediately, and so is the file if nothing else reads it. A layer
  /// with one reader is merged into it by a job (see [DeleteOutcome#jobs()] and [Jobs]); a layer
  /// with several is kept until only one is left.
  DeleteOutcome delete(DiskAddress snapshot);

  /// Deletes snapshots of one disk, or of disks that share layers (see [#related]). The storage
  /// snapshots among them lose their names atomically, and data that is merged is moved once.
  DeleteOutcome delete(List<DiskAddress> snapshots);

  /// Like [#delete(List)], with a period during which [#undelete] can recover the storage
  /// snapshots. Their files are kept, and free no space, until it ends.
  ///
  /// @param grace the undelete period; null for the pool's setting ([Pools#setUndelete])
  DeleteOutcome delete(List<DiskAddress> snapshots, @Nullable Duration grace);

  /// Lists the recoverable deleted snapshots of a disk, or of all disks if `disk` is null.
  List<DeletedView> deleted(@Nullable DiskAddress disk);

  /// Recovers a deleted storage snapshot with all its data. If several had this name, recovers the
  /// one whose undelete period ends last.
  ///
  /// @param newName null to keep its former name, which must be unused
  SnapshotView undelete(DiskAddress snapshot, @Nullable String newName);

  /// Reports what [#delete(List)] would do, without changing anything. VMs may be running.
  DeletePreview preview(List<DiskAddress> snapshots);

  /// Throws the exception with which [#delete(List, Duration)] would refuse. Changes nothing.
  void requireDeletable(List<DiskAddress> snapshots, @Nullable Duration grace);

  /// Divides snapshots into the groups whose disks share layers. [#delete(List)] and [#preview]
  /// take one group, and the figures of different groups add up. The addresses that are returned
  /// name their pools and have no duplicates.
  List<List<DiskAddress>> related(List<DiskAddress> snapshots);

  /// Protects a storage snapshot from deletion, including with its disk, until it is released. The
  /// hold is also recorded in the layer's header, so a rescan restores it. The holder and the
  /// reason are stored only in the pool's metadata.
  ///
  /// @param holder the person or program that holds it, one line of up to 255 characters
  /// @param reason free text with the same limit; may be empty
  /// @throws RefusedException if it is held already, other than as the base of a replica
  HoldView hold(DiskAddress snapshot, String holder, String reason);

  /// Releases a hold. Has no effect if the snapshot is not held.
  void release(DiskAddress snapshot);

  /// The holds on snapshots of the disk.
  List<HoldView> holds(DiskAddress disk);

  /// Renames a storage snapshot. Its hold, clones and other descendants are unaffected.
  SnapshotView rename(DiskAddress snapshot, String newName);

  /// Resolves an address to snapshots, oldest first. The range `disk@from..to` selects the disk's
  /// storage snapshots on the path between the two, inclusive.
  List<DiskAddress> select(DiskAddress address);
}
