// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import io.varve.api.snapshot.RequestedKind;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Takes an atomic snapshot of all disks of a VM. It fails with `disk-uncovered` if a writable"
        + " disk is in no pool, unless that is excluded or marked with `snapshot='no'`.")
public record SnapshotVm(
    @Doc("The VM; with `adopt`, also a libvirt domain as `NAME` or `URI#NAME`.") String vm,
    @Doc("The snapshot's name on each disk.") String name,
    @Doc(
            "Flush and freeze the file systems through the guest agent, or fail. If it is absent, a"
                + " guest with a connected agent is frozen unless it is Windows, and a failed"
                + " freeze gives a crash-consistent snapshot with a warning.")
        @Nullable Boolean quiesce,
    @Doc("How long the guest may take to freeze; 30 s if `quiesce` is absent.")
        @Nullable String freezeTimeout,
    @Doc("Also save the guest's memory.") boolean memory,
    @Doc("When upkeep deletes it, such as `72h` or `2026-12-31`.") @Nullable String expires,
    @Doc("A one-line description.") @Nullable String description,
    @Doc(
            "Take it even if libvirt could not start the VM with one more layer, or if its UEFI"
                + " variables or TPM state cannot be saved.")
        boolean force,
    @Doc(
            "`auto` by default: a storage snapshot if the VM's pools allow one, otherwise a compute"
                + " snapshot.")
        @Nullable RequestedKind kind,
    @AdminOnly
        @Doc(
            "First move the disks of a libvirt domain into a pool, which is created if their file"
                + " system has none.")
        boolean adopt,
    @Doc("Leave the disks on these devices, such as `vdb`, out of this snapshot.")
        @Nullable List<String> exclude) {}
