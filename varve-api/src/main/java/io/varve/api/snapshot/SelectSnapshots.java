// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Selects snapshots by pattern, age and retention, for a delete.")
public record SelectSnapshots(
    @Doc("Pools, disks or VMs, or patterns of the form [POOL/]DISK@NAME.") List<String> match,
    @Doc("Only those taken before: `30d`, `2w`, `2026-11-30`.") @Nullable String olderThan,
    @Doc("Leave out the last N of each disk, or those that a retention such as `24h,7d` keeps.")
        @Nullable String keep) {}
