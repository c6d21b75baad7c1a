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

/// States of a disk, kept by name. A snapshot is a state, not a backup: it lies beside the disk.
/// Every method may be called from any thread and throws [VarveException].
public interface Snapshots {
  /// Takes a snapshot of the disk as it is now. Costs the same whatever the disk's size.
  SnapshotView create(DiskAddress disk, String name, SnapshotKindChoice kind);

  /// Takes a snapshot with a description and an expiry time. They commit together: no crash leaves
  /// the snapshot without them.
  ///
  /// @throws InvalidRequestException if the description is invalid, the time has passed, or the
  ///   remark is marked as scheduled
  default SnapshotView create(
      DiskAddress disk, String name, SnapshotKindChoice kind, SnapshotRemark remark) {
    if (!remark.equals(SnapshotRemark.NONE)) {
      throw Unsupported.by(this, "create a snapshot with a remark");
    }
    return create(disk, name, kind);
  }

  /// The tree of the disk, clones included.
  ///
  /// @param withSpace read the space of each layer (opens each file)
  SnapshotTree tree(DiskAddress disk, boolean withSpace);

  /// All snapshots of the disk by time.
  List<SnapshotView> list(DiskAddress disk);

  SnapshotView show(DiskAddress snapshot);

  /// Makes the disk what it was at the snapshot; every other node of the tree stays. What was
  /// written since the last snapshot is lost, unless `keepAs` names a snapshot to keep it in, or
  /// the pool keeps deleted snapshots for a time: then it is one of [#deleted].
  DiskView revert(DiskAddress snapshot, @Nullable String keepAs);

  /// Deletes a snapshot. Always accepted, and returns at once: the name is gone, and so is the file
  /// where nobody else read it. What one node still reads is merged into it by a job, see
  /// [DeleteOutcome#jobs()] and [Jobs]; what several read is kept until they do not.
  DeleteOutcome delete(DiskAddress snapshot);

  /// Deletes snapshots of one disk, or of disks that share layers (see [#related]). The storage
  /// snapshots among them lose their names atomically, and data that is merged is moved once.
  DeleteOutcome delete(List<DiskAddress> snapshots);

  /// The same, so that storage snapshots can come back for a time; see [#undelete]. Meanwhile their
  /// files stay as they are, and give no space back.
  ///
  /// @param grace the time; null for what the pool says, see [Pools#setUndelete]
  DeleteOutcome delete(List<DiskAddress> snapshots, @Nullable Duration grace);

  /// Deleted snapshots that can come back, of a disk, or of all where it is null.
  List<DeletedView> deleted(@Nullable DiskAddress disk);

  /// Brings a deleted storage snapshot back, with all that it held. Of several that had the name,
  /// the one with the most time left.
  ///
  /// @param newName null for the name that it had, which must be free
  SnapshotView undelete(DiskAddress snapshot, @Nullable String newName);

  /// What [#delete(List)] would do, without doing anything. May be asked while VMs run.
  DeletePreview preview(List<DiskAddress> snapshots);

  /// Throws what [#delete(List, Duration)] would refuse with, and changes nothing.
  default void requireDeletable(List<DiskAddress> snapshots, @Nullable Duration grace) {
    preview(snapshots);
  }

  /// Divides snapshots into the groups whose disks share layers. [#delete(List)] and [#preview]
  /// take one group, and the figures of different groups add up. The addresses that are returned
  /// name their pools and have no duplicates.
  default List<List<DiskAddress>> related(List<DiskAddress> snapshots) {
    throw Unsupported.by(this, "group related snapshots");
  }

  /// Keeps a storage snapshot from being deleted, by itself or with its disk, until it is released.
  /// The hold stands in the file too, and a rescan brings it back. The holder and the reason stand
  /// in the catalog alone.
  ///
  /// @param holder the person or program that holds it, one line of up to 255 characters
  /// @param reason for people, likewise; may be empty
  /// @throws RefusedException if it is held already
  HoldView hold(DiskAddress snapshot, String holder, String reason);

  /// Ends a hold. One that is not held stays as it is.
  void release(DiskAddress snapshot);

  /// The holds on snapshots of the disk.
  List<HoldView> holds(DiskAddress disk);

  /// Gives a storage snapshot another name. Clones, holds and whatever stands on it stay.
  SnapshotView rename(DiskAddress snapshot, String newName);

  /// The snapshots that an address names: one, or, as `disk@from..to`, all storage snapshots of the
  /// disk on the way between two of them, both included. The oldest first.
  List<DiskAddress> select(DiskAddress address);
}
