// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Searches the snapshots of all disks and VMs.")
public record FindSnapshots(
    @Doc("Only those in this pool.") @Nullable String pool,
    @Doc(
            "Only those of these pools, disks or VMs, or that match [POOL/]DISK@NAME with "
                + "wildcards.")
        List<String> match,
    @Doc("Only those taken before: `30d`, `2w`, `2026-11-30`.") @Nullable String olderThan,
    @Doc("`age` by default.") @Nullable SnapshotOrder by,
    @Doc("Omit scheduled snapshots.") boolean byHand,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
