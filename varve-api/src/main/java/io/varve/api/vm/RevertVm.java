// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Reverts the disks of a VM to a snapshot.")
public record RevertVm(
    @Doc("The VM.") String vm,
    @Doc("The snapshot.") String snapshot,
    @Doc("Reset a running guest and boot it from the snapshot.") boolean restart,
    @Doc("First save the current state as a snapshot with this name.") @Nullable String keepAs,
    @Doc("Queue the resulting merges and return.") boolean background,
    @Doc("Power a running guest off, and resume it from the snapshot's memory. Needs libvirt.")
        boolean resume,
    @Doc("Also restore the libvirt definition that was stored with the snapshot.") @AdminOnly
        boolean restoreDefinition,
    @Doc("Keep host paths and devices in a definition from a replica or a shared pool.") @AdminOnly
        boolean trustDefinition,
    @Doc(
            "Where to fetch a snapshot that the VM lacks: `POOL`, `HOST:POOL` or `repo::NAME`. By"
                + " default, the nearest of its destinations that has it.")
        @Nullable String fetchFrom) {
  public RevertVm(
      String vm,
      String snapshot,
      boolean restart,
      @Nullable String keepAs,
      boolean background,
      boolean resume,
      boolean restoreDefinition,
      boolean trustDefinition) {
    this(
        vm,
        snapshot,
        restart,
        keepAs,
        background,
        resume,
        restoreDefinition,
        trustDefinition,
        null);
  }

  public RevertVm(
      String vm, String snapshot, boolean restart, @Nullable String keepAs, boolean background) {
    this(vm, snapshot, restart, keepAs, background, false, false, false);
  }
}
