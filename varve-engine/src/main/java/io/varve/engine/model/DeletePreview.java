// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// The predicted effect of deleting snapshots. It uses the same index traversal as the delete, so
/// the figures are exact to the cluster unless the layers are written in between. One exception is
/// a new file: its header, L1 table and refcounts are sparse, and a merge into it may allocate one
/// more page of each.
///
/// @param snapshots that would be deleted
/// @param freedBytes returned to the file system once all jobs have finished
/// @param movedBytes copied by the jobs into the remaining layers
/// @param freedInFileBytes for compute snapshots: freed inside the image, punched or not
/// @param punchedBytes for compute snapshots: of those, returned to the file system, and so in
///   `freedBytes` too
/// @param steps the action for each layer
/// @param dependents the disks, clones and snapshots that these snapshots back; their content does
///   not change
/// @param notes further sentences for the user
/// @param freedLaterBytes returned in addition by merges that wait while a libvirt VM runs
public record DeletePreview(
    List<String> snapshots,
    long freedBytes,
    long movedBytes,
    long freedInFileBytes,
    long punchedBytes,
    List<Step> steps,
    List<String> dependents,
    List<String> notes,
    long freedLaterBytes) {

  /// A preview without a postponed merge.
  public DeletePreview(
      List<String> snapshots,
      long freedBytes,
      long movedBytes,
      long freedInFileBytes,
      long punchedBytes,
      List<Step> steps,
      List<String> dependents,
      List<String> notes) {
    this(
        snapshots,
        freedBytes,
        movedBytes,
        freedInFileBytes,
        punchedBytes,
        steps,
        dependents,
        notes,
        0);
  }

  /// Returns a copy with an additional note.
  public DeletePreview withNote(String note) {
    List<String> more = new ArrayList<>(notes);
    more.add(note);
    return new DeletePreview(
        snapshots,
        freedBytes,
        movedBytes,
        freedInFileBytes,
        punchedBytes,
        steps,
        dependents,
        more,
        freedLaterBytes);
  }

  /// Returns a copy with additional compute snapshots, which free their space inside the image.
  ///
  /// @param punched whether that space is returned to the file system
  public DeletePreview withInside(List<String> names, long bytes, boolean punched) {
    List<String> all = new ArrayList<>(snapshots);
    all.addAll(names);
    long reclaimed = punched ? bytes : 0;
    return new DeletePreview(
        all,
        freedBytes + reclaimed,
        movedBytes,
        freedInFileBytes + bytes,
        punchedBytes + reclaimed,
        steps,
        dependents,
        notes,
        freedLaterBytes);
  }

  /// The action for a sequence of adjacent layers.
  ///
  /// @param layers the layers whose names or files are removed, top first
  /// @param into their remaining reader for a merge, also a postponed one, otherwise null
  /// @param direction for a merge, else null
  /// @param movedBytes copied into the surviving file
  /// @param freedBytes returned to the file system
  public record Step(
      Action action,
      List<String> layers,
      @Nullable String into,
      @Nullable Direction direction,
      long movedBytes,
      long freedBytes) {}

  /// The action taken on a layer.
  public enum Action {
    /// It has no reader, so its file is deleted.
    REMOVE,
    /// It has one reader, and is merged with it.
    MERGE,
    /// Its name is removed, and its file is kept: it has several readers, or its merge is
    /// postponed. In that case, the data that nothing reads is punched out of it.
    KEEP
  }

  /// Which file a merge keeps.
  public enum Direction {
    /// The reader's file, which receives the data of the layers below.
    UP,
    /// The lowest file, which receives the data of the layers above and takes the reader's name.
    DOWN,
    /// An intermediate file, which receives data from both sides.
    BOTH
  }
}
