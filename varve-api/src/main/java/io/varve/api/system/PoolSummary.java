// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import io.varve.api.pool.PoolKind;
import org.jspecify.annotations.Nullable;

@Doc("The space of a pool.")
public record PoolSummary(
    @Doc("The pool.") String name,
    @Doc("Its kind of storage.") PoolKind kind,
    @Doc("Number of disks.") int disks,
    @Doc("Number of snapshots.") int snapshots,
    @Doc("Space that its layer files use.") long usedBytes,
    @Doc("Free space of its file system, if known.") @Nullable Long freeBytes,
    @Doc("Capacity of its file system, if known.") @Nullable Long totalBytes,
    @Doc("Data that only snapshots hold; null if it is unknown or was not requested.")
        @Nullable Long snapshotBytes,
    @Doc(
            "The space that its disks have gained per day, over the past week and from their"
                + " snapshots. Deletes are not subtracted. Null if it is unknown or was not"
                + " requested.")
        @Nullable Long writtenBytesPerDay,
    @Doc("Data that unfinished jobs have yet to move.") long mergeBacklogBytes,
    @Doc("Why it cannot be used now.") @Nullable String problem) {}
