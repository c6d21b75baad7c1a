// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.AdminOnly;
import io.varve.api.Buildable;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Restores a VM from its replica, or continues an interrupted restore.")
@Buildable
public record RestoreVm(
    @Doc(
            "The replica: `POOL/VM`, `USER@HOST:POOL/VM` or `ssh://HOST:PORT/POOL/VM`. `VM#ID`"
                + " chooses among VMs of one name. A backup is `repo::NAME/VM`.")
        String source,
    @Doc("The replica's snapshot; by default the one that the VM was last on.")
        @Nullable String snapshot,
    @Doc("The pool to restore to; required without `replace`.") @Nullable String pool,
    @Doc("Another name for the VM and its disks.") @Nullable String as,
    @Doc("The URI of libvirt; by default `qemu:///system`, or else that of virsh.")
        @Nullable String libvirt,
    @Doc("Start the VM at once; it reads from the replica until the copy is complete.")
        boolean live,
    @Doc("Start the VM when the copy is complete.") boolean start,
    @Doc("Do not define a domain.") boolean disksOnly,
    @AdminOnly @Doc("Keep host paths, host devices and everything else in the definition.")
        boolean trustDefinition,
    @Doc("A user is at the terminal, so ssh may ask for a password.") boolean interactive,
    @Doc("Only check the request, and show what it would restore.") boolean dryRun,
    @Doc("Restore the VM without the disks on these devices, such as `vdb`.")
        @Nullable List<String> exclude,
    @Doc(
            "Restore a damaged snapshot, with zeros in place of its damaged blocks, or one that"
                + " lacks UEFI variables or TPM state.")
        boolean allowDamage,
    @Doc("Update the disks that the VM had on this host; their state is kept as a snapshot.")
        boolean failback,
    @Doc("For a backup in a bucket: read the bucket as it was at this time.")
        @Nullable Instant asOf,
    @Doc(
            "Restore over the VM, wherever its disks are. It keeps its identity and its protection."
                + " What is readable is saved first. Only administrators may write to images"
                + " outside the pools.")
        boolean replace,
    @AdminOnly
        @Doc(
            "Like `replace`. If the domain is gone, disks that were left in place are restored to"
                + " their original paths. Check those with `dryRun` first.")
        boolean toOriginal,
    @Doc(
            "Connect the VM to other networks or bridges, each as `OLD=NEW`. `NEW` is a libvirt"
                + " network or a bridge of this host.")
        @Nullable List<String> network,
    @Doc("With `replace`: power a running guest off, and start it afterwards.") boolean restart) {
  /// Starts a request for the latest snapshot of `source`.
  public static RestoreVmBuilder of(String source) {
    return RestoreVmBuilder.builder().source(source);
  }

  public RestoreVmBuilder toBuilder() {
    return RestoreVmBuilder.builder(this);
  }
}
