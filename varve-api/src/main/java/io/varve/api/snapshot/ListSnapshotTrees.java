// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks for the snapshot trees of several disks.")
public record ListSnapshotTrees(
    @Doc(
            "This disk, or the disks with snapshots in this pool; `*`, `?` and `[…]` are "
                + "wildcards.")
        @Nullable String match,
    @Doc("Leave out `account`, which compares the indexes of all layers.") boolean noSpace,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
