// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The result of deleting a snapshot or a disk.
///
/// @param how what happened to its data
/// @param freedBytes returned to the file system
/// @param movedBytes of data that were copied into a child to keep it readable
/// @param freedInFileBytes for compute snapshots: clusters freed inside the file, punched or not
/// @param punchedBytes for compute snapshots: of those, returned to the file system by punching
///   holes
/// @param storeCanPunch false if the file system cannot punch holes, so that freed clusters are
///   only reused within the file
/// @param collected the number of retired layers that were also deleted, because this was their
///   last reader
/// @param jobs the jobs that merge the deleted layers into their children and free the space
/// @param notes further sentences for the user, such as why a layer is still kept
/// @param until the end of the undelete period; null if there is none
public record DeleteOutcome(
    How how,
    long freedBytes,
    long movedBytes,
    long freedInFileBytes,
    long punchedBytes,
    boolean storeCanPunch,
    int collected,
    List<UUID> jobs,
    List<String> notes,
    @Nullable Instant until) {
  /// An outcome without an undelete period.
  public DeleteOutcome(
      How how,
      long freedBytes,
      long movedBytes,
      long freedInFileBytes,
      long punchedBytes,
      boolean storeCanPunch,
      int collected,
      List<UUID> jobs,
      List<String> notes) {
    this(
        how,
        freedBytes,
        movedBytes,
        freedInFileBytes,
        punchedBytes,
        storeCanPunch,
        collected,
        jobs,
        notes,
        null);
  }

  /// Adds the figures, jobs and notes of another outcome.
  public DeleteOutcome plus(DeleteOutcome other) {
    List<UUID> allJobs = new ArrayList<>(jobs);
    allJobs.addAll(other.jobs);
    List<String> allNotes = new ArrayList<>(notes);
    allNotes.addAll(other.notes);
    return new DeleteOutcome(
        how,
        freedBytes + other.freedBytes,
        movedBytes + other.movedBytes,
        freedInFileBytes + other.freedInFileBytes,
        punchedBytes + other.punchedBytes,
        storeCanPunch && other.storeCanPunch,
        collected + other.collected,
        allJobs,
        allNotes,
        until);
  }

  /// The effect of the delete on the data.
  public enum How {
    /// The file was deleted.
    REMOVED,
    /// The layer was merged into its only child, and its file was deleted.
    MERGED,
    /// The name was removed. A job will merge the data and delete the file.
    QUEUED,
    /// The name was removed. The file is kept while other layers read it, or until a postponed
    /// merge.
    RETIRED,
    /// The name was removed. The file is kept for the undelete period.
    WAITING,
    /// A compute snapshot: its index and its own clusters are freed inside the file.
    FREED_IN_FILE
  }
}
