// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.snapshot.KindOfSnapshot;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A snapshot of a VM's disks.")
public record VmSnapshot(
    @Doc("Its name on each disk.") String name,
    @Doc("When it was taken.") Instant created,
    @Doc("The requested consistency; null if the disks were snapshotted one by one.")
        @Nullable Consistency asked,
    @Doc("The actual consistency; null likewise.") @Nullable Consistency reached,
    @Doc("Space that the guest's memory uses, or 0 if it was not saved.") long memoryBytes,
    @Doc("Other saved state, such as `uefi-vars`.") List<String> files,
    @Doc("The program and version that ran the VM.") @Nullable String program,
    @Doc("Why the VM cannot be reverted to it as a whole.") @Nullable String problem,
    @Doc("The snapshot that it is based on.") @Nullable String parent,
    @Doc("True if the VM is based on it.") boolean current,
    @Doc("Current disks of the VM that are not part of it.") List<String> excludedDisks,
    @Doc("Disks that are part of it and that the VM no longer has.") List<String> detachedDisks,
    @Doc("Null if it has a `problem`, or if the kind differs between its disks.")
        @Nullable KindOfSnapshot kind,
    @Doc("The VMs that got it at one instant, by their names at that time; absent for one VM.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable List<String> group,
    @Doc("The id of its snapshot on each disk that has one, by the disk's address.")
        Map<String, UUID> snapshotIds) {}
