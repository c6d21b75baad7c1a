// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Reverts the disks of a VM to a snapshot.")
public record RevertVm(
    @Doc("The VM.") String vm,
    @Doc("The snapshot.") String snapshot,
    @Doc("Reset a running guest and boot it from the snapshot.") boolean restart,
    @Doc("First save the current state as a snapshot with this name.") @Nullable String keepAs,
    @Doc("Queue the resulting merges and return.") boolean background) {}
