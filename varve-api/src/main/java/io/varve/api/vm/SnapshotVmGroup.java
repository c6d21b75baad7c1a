// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Takes a snapshot of several VMs at one instant, or of none.")
public record SnapshotVmGroup(
    @Doc("The VMs, which must be on one host.") List<String> vms,
    @Doc("The snapshot's name on each disk.") String name,
    @Doc(
            "Freeze the file systems of all running guests first, or fail. If it is absent, each"
                + " guest is treated as for one VM.")
        @Nullable Boolean quiesce,
    @Doc("How long the guests may take to freeze; 30 s if `quiesce` is absent.")
        @Nullable String freezeTimeout,
    @Doc("When upkeep deletes it, such as `72h` or `2026-12-31`.") @Nullable String expires,
    @Doc("A one-line description.") @Nullable String description,
    @Doc("As for one VM. Also leaves out writable disks that are in no pool.") boolean force,
    @AdminOnly
        @Doc(
            "First move the disks of a libvirt domain into a pool, which is created if their file"
                + " system has none.")
        boolean adopt,
    @Doc("Leave out the disks on these devices, in each VM that has them.")
        @Nullable List<String> exclude) {}
