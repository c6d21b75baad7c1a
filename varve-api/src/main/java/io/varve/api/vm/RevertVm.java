// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Buildable;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Reverts a VM to a snapshot: its disks, its firmware state and its libvirt definition.")
@Buildable
public record RevertVm(
    @Doc("The VM.") String vm,
    @Doc("The snapshot.") String snapshot,
    @Doc("Reset a running guest and boot it from the snapshot.") boolean restart,
    @Doc("Keep the current state permanently, as a snapshot with this name.")
        @Nullable String keepAs,
    @Doc("Drop the current state. By default it is kept for 24 hours if it has changes.")
        boolean discard,
    @Doc("Queue the resulting merges and return.") boolean background,
    @Doc("Power a running guest off, and resume it from the snapshot's memory. Needs libvirt.")
        boolean resume,
    @Doc("Fail if the snapshot has no libvirt definition. One that it has is restored anyway.")
        @AdminOnly
        boolean restoreDefinition,
    @Doc("Keep host paths and devices in a definition from a replica or a shared pool.") @AdminOnly
        boolean trustDefinition,
    @Doc(
            "Where to fetch a snapshot that the VM lacks: `POOL`, `HOST:POOL` or `repo::NAME`. By"
                + " default, the nearest of its destinations that has it.")
        @Nullable String fetchFrom,
    @Doc(
            "If the domain of a VM with mirrors is gone, restore its original images. Any other"
                + " revert is the same without it.")
        @AdminOnly
        boolean toOriginal,
    @Doc("If the disks stay in place: leave the disks on these devices as they are.")
        @Nullable List<String> exclude,
    @Doc("If the disks stay in place: accept a snapshot that lacks UEFI variables or TPM state.")
        boolean allowDamage,
    @Doc("Keep the VM's present hardware and disks, instead of those of the snapshot.")
        boolean keepDefinition) {
  /// Starts a request for a VM that is off.
  public static RevertVmBuilder of(String vm, String snapshot) {
    return RevertVmBuilder.builder().vm(vm).snapshot(snapshot);
  }

  public RevertVmBuilder toBuilder() {
    return RevertVmBuilder.builder(this);
  }
}
