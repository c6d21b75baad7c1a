// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.recovery.Verification;
import io.varve.api.vm.VmStatus;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A VM, or a disk that belongs to no VM.")
public record OverviewRow(
    @Doc("`vm` or `disk`.") SubjectKind kind,
    @Doc("The VM's name or the disk's address.") String name,
    @Doc("The VM's run state; null for a disk.") @Nullable VmStatus status,
    @Doc("Addresses of its disks in pools.") List<String> disks,
    @Doc("Number of snapshots.") int snapshots,
    @Doc("Number of layers of its deepest disk.") int depth,
    @Doc("Its newest snapshot; for a VM, the newest that it can be reverted to.")
        @Nullable NewestSnapshot newestSnapshot,
    @Doc(
            "Its newest replica; for a VM, that of the disk that is furthest behind, and "
                + "null if a disk has none.")
        @Nullable NewestReplica newestReplica,
    @Doc(
            "Data in its layers that only snapshots hold; null if it is unknown or was not "
                + "requested.")
        @Nullable Long snapshotBytes,
    @Doc("Why it, or one of its disks, cannot be used now.") @Nullable String problem,
    @Doc("The host of the cluster that it is on; present if one owns its disks.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String host,
    @Doc("What upkeep does for it.") Protection protection,
    @Doc("The latest boot test of one of its snapshots.") @Nullable Verification bootTest,
    @Doc("Where its copies are; null for a disk.") @Nullable Redundancy redundancy,
    @Doc("The id of the VM or the disk; null until a VM has a disk in a pool.")
        @Nullable UUID id) {}
