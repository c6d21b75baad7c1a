// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The result of replicating one disk.
///
/// @param disk its address here
/// @param copy address on the receiver of the last snapshot that was sent; null if none was
/// @param base name of the snapshot that both sides had before; null for none
/// @param sent names of the snapshots that were sent, oldest first
/// @param sentBytes that were transferred
/// @param resumedBytes that had arrived over an earlier connection
/// @param jobs that merge snapshots which no replica needs any more
/// @param snapshot name of the snapshot that the replica was updated to; null if the disk has none
/// @param upToDate that snapshot was taken by this run, or the disk is proved unchanged since
/// @param warnings what was left out or done differently, one sentence each
/// @param problem why the replica was not moved to `snapshot`, or null; also one of the warnings
/// @param omitted names of the snapshots outside the disk's current branch that the replica lacks
public record CopyOutcome(
    String disk,
    @Nullable String copy,
    @Nullable String base,
    List<String> sent,
    long sentBytes,
    long resumedBytes,
    List<UUID> jobs,
    @Nullable String snapshot,
    boolean upToDate,
    List<String> warnings,
    @Nullable String problem,
    List<String> omitted) {}
