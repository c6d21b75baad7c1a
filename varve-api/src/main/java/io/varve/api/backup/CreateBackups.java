// SPDX-License-Identifier: Apache-2.0
package io.varve.api.backup;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Backs up a VM, a disk or a pool. Each VM becomes one backup.")
public record CreateBackups(
    @Doc("The repository's name.") String repository,
    @Doc("A VM, disk or pool; prefix an ambiguous name with `vm:`, `disk:` or `pool:`.")
        String what,
    @Doc("Also back up on every upkeep.") boolean follow,
    @Doc("Use the newest existing snapshot.") boolean noSnapshot,
    @Doc(
            "The retention, such as `30d,12mo`, or `all`. By default that of the previous backup,"
                + " and at first that of the VM's schedule.")
        @Nullable String keep,
    @Doc("The limit for uploads in bytes per second; by default the repository's.")
        @Nullable String rate,
    @Doc("Continue the VM's backups even if it was restored on another host.") boolean takeOver,
    @Doc("If false, a retention that deletes existing history is refused as `not-confirmed`.")
        @Nullable Boolean confirmed) {}
