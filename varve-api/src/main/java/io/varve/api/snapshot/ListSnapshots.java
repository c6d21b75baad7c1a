// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks for the snapshot tree of a disk.")
public record ListSnapshots(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("Only the nodes with this name; `*`, `?` and `[…]` are wildcards.") @Nullable String name,
    @Doc("Accepted for compatibility: `account` is included by default.") boolean space,
    @Doc("Leave out `account`, which compares the indexes of all layers.") boolean noSpace,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
