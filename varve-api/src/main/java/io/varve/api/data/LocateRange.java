// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks where a range of a disk or a snapshot is stored.")
public record LocateRange(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The name of a snapshot; by default, the disk's current state.") @Nullable String snapshot,
    @Doc("The first byte; by default, the whole disk.") @Nullable Long start,
    @Doc("The number of bytes; 1 by default if `start` is given.") @Nullable Long length,
    @Doc("Omit unallocated ranges.") boolean data,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
