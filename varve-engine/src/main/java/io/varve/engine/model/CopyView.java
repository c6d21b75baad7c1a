// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import io.varve.engine.ProblemCode;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// A replica of a disk, as the sender has recorded it.
///
/// @param disk address of the source
/// @param to the destination, as the user wrote it
/// @param base name of the snapshot that was sent last, which is held here. Null for none
/// @param last when the replica was last updated, null for never
/// @param behind how many snapshots of the disk's current branch the replica lacks; at least 1
///   unless the replica is on the disk's current snapshot
/// @param problem why the last attempt failed, or null
/// @param following upkeep updates it on every run
/// @param omitted names of the snapshots outside the disk's current branch that the replica lacks
/// @param followedElsewhere another home follows it and this one does not, as after a pool has
///   moved. `varve replica send DISK TO --follow` connects it here
/// @param baseCreated when `base` was taken, which gives the replica's age. Null for none
/// @param problemCode null unless `problem` is that of a failed operation
public record CopyView(
    String disk,
    String to,
    @Nullable String base,
    @Nullable Instant last,
    int behind,
    @Nullable String problem,
    boolean following,
    List<String> omitted,
    boolean followedElsewhere,
    @Nullable Instant baseCreated,
    @Nullable ProblemCode problemCode) {}
