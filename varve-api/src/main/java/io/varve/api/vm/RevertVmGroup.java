// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Reverts several VMs to a snapshot. All are checked first, and their guests are paused"
        + " meanwhile.")
public record RevertVmGroup(
    @Doc("The VMs, which must be on one host.") List<String> vms,
    @Doc("The snapshot.") String snapshot,
    @Doc("Reset the running guests and boot them from the snapshot.") boolean restart,
    @Doc("Keep the current state of each VM permanently, as a snapshot with this name.")
        @Nullable String keepAs,
    @Doc("Drop the current state. By default it is kept for 24 hours if it has changes.")
        boolean discard,
    @Doc("Queue the resulting merges and return.") boolean background,
    @Doc("Fail if a snapshot has no libvirt definition. One that it has is restored anyway.")
        @AdminOnly
        boolean restoreDefinition,
    @Doc("Keep host paths and devices in a definition from a replica or a shared pool.") @AdminOnly
        boolean trustDefinition,
    @Doc("Where to fetch a snapshot that a VM lacks.") @Nullable String fetchFrom,
    @Doc("Keep the present hardware and disks of the VMs, instead of those of the snapshot.")
        boolean keepDefinition) {}
