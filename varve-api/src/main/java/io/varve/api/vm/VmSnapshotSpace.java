// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("The space of a VM's snapshot, summed over its disks and its saved memory.")
public record VmSnapshotSpace(
    @Doc("The snapshot.") String name,
    @Doc("Space that it uses on the host.") long allocatedBytes,
    @Doc("Space freed by deleting only it; null if a file cannot be read.")
        @Nullable Long freedIfDeletedBytes) {}
