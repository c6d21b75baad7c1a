// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import io.varve.api.snapshot.RequestedKind;
import org.jspecify.annotations.Nullable;

@Doc("Takes an atomic snapshot of all disks of a VM.")
public record SnapshotVm(
    @Doc("The VM; with `adopt`, also a libvirt domain as `NAME` or `URI#NAME`.") String vm,
    @Doc("The snapshot's name on each disk.") String name,
    @Doc("Flush and freeze the file systems through the guest agent.") boolean quiesce,
    @Doc("How long the guest may take to freeze; requires `quiesce`.")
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
        boolean adopt) {}
