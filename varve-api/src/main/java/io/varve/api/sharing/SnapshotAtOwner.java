// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A snapshot for a schedule, a replication or a reader on another host.")
public record SnapshotAtOwner(
    @Doc("The disk's address.") String disk,
    @Doc("The VM, for a snapshot of all its disks.") @Nullable String vm,
    @Doc("Null for a temporary snapshot.") @Nullable String name,
    @Doc("What is committed with the snapshot.") @Nullable String remark,
    @Doc("Freeze the guest's file systems.") boolean quiesce,
    @Doc("The longest freeze.") @Nullable Long freezeMillis,
    @Doc("Disks of the VM to leave out.") List<String> excluded) {}
