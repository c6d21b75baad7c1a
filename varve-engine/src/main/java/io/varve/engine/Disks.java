// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import io.varve.engine.model.ChainSummary;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DeletedDiskView;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.ExportSpec;
import io.varve.engine.model.ImportSpec;
import io.varve.image.LayerFormat;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Manages disks, the block devices that guests see. Thread-safe; throws [VarveException].
public interface Disks {
  /// Creates an empty disk.
  DiskView create(String pool, String name, DiskSpec spec);

  /// Copies an image into the pool as a new disk. The image stays as it is.
  ///
  /// @param format as declared, or as [io.varve.image.foreign.FileContent] finds it. An image that
  ///   names a backing or a data file is refused
  CloneOutcome importImage(String pool, String name, Path image, LayerFormat format);

  /// Like [#importImage(String, String, Path, LayerFormat)], for an image that is embedded in a
  /// larger file or must not refer to other files.
  CloneOutcome importImage(String pool, String name, ImportSpec image);

  /// Registers an existing qcow2 file or block device in an external pool as a disk, in place. The
  /// only change to the image is Varve's identity in its header.
  DiskView register(String pool, String name, Path image);

  /// Stops managing a disk in an external pool. The image stays in place, with its compute
  /// snapshots. The inverse of [#register].
  void unregister(DiskAddress disk);

  /// Writes a disk or a snapshot into one independent image file.
  CloneOutcome exportImage(DiskAddress source, Path target, ExportSpec spec);

  /// Lists the disks of a pool, or of all pools if `pool` is null, sorted by pool and name.
  List<DiskView> list(@Nullable String pool);

  DiskView show(DiskAddress disk);

  /// Completes or rolls back an interrupted operation on the disk, as every operation does first.
  /// [#show] only reports it.
  void finish(DiskAddress disk);

  /// The active layer and the depth of the chain. Unlike [#show], it need not read any layer.
  ChainSummary chain(DiskAddress disk);

  /// The file that a VM opens as this disk, after [#finish].
  ///
  /// @throws DamagedException if that file is a snapshot, because the pool's metadata log is
  ///   outdated
  Path path(DiskAddress disk);

  /// Renames a disk within its pool, without moving any file. On virtual storage the disk may be in
  /// use, and its snapshots and clones are unaffected. On external storage the image must have no
  /// writer, because its header contains the disk's name. Refused while a client of `varve serve`
  /// is attached to the disk.
  DiskView rename(DiskAddress disk, String newName);

  /// Sets the virtual size, a positive multiple of 512 bytes. The disk of a running, registered VM
  /// can grow, unless it is served over NBD.
  ///
  /// @param allowShrink permits a smaller size, which discards the data beyond the new end
  DiskView resize(DiskAddress disk, long newSize, boolean allowShrink);

  /// Deletes a disk. Fast clones of its snapshots are unaffected: the layers that they read are
  /// kept as retired layers.
  ///
  /// @param withSnapshots also delete its snapshots; if false, a disk with snapshots is refused
  /// @param grace the undelete period: zero for none, null for the pool's setting. Virtual storage
  ///   only
  DeleteOutcome delete(DiskAddress disk, boolean withSnapshots, @Nullable Duration grace);

  /// Fails if another process is writing to the disk, as an operation that needs exclusive access
  /// would. Call it before asking the user to confirm such an operation. Changes nothing.
  ///
  /// @param disk the disk, or the snapshot to which it will be reverted
  void requireUnused(DiskAddress disk);

  /// True only if a new snapshot would provably equal the disk's current one. False for a disk
  /// without a snapshot of its own in its chain, and while a program has it open for writing.
  ///
  /// @throws VarveException if the disk cannot be checked
  boolean isUnchanged(DiskAddress disk);

  /// Computes exactly how many bytes [#delete] would free and move, assuming no undelete period.
  ///
  /// @param withSnapshots as in [#delete]
  DeletePreview previewDelete(DiskAddress disk, boolean withSnapshots);

  /// Deletes a disk with the pool's undelete period.
  default DeleteOutcome delete(DiskAddress disk, boolean withSnapshots) {
    return delete(disk, withSnapshots, null);
  }

  /// Lists the recoverable deleted disks of a pool, or of all pools if `pool` is null.
  List<DeletedDiskView> deleted(@Nullable String pool);

  /// Recovers a deleted disk and the snapshots that were deleted with it. If several had this name,
  /// recovers the one whose undelete period ends last.
  ///
  /// @param newName null to keep its former name
  DiskView undelete(DiskAddress disk, @Nullable String newName);
}
