// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.AdminOnly;
import io.varve.api.Buildable;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Compares the VMs of a source with this host, and restores what is missing. Repeat it to do"
        + " what is left.")
@Buildable
public record RestoreHost(
    @Doc(
            "A backup repository as `repo::NAME`, or a pool of replicas as `POOL`, `USER@HOST:POOL`"
                + " or `ssh://HOST:PORT/POOL`.")
        String source,
    @Doc("The pool to restore to.") String pool,
    @Doc("Patterns of names to leave out, such as `test-*`.") List<String> except,
    @Doc("Only the VMs of these hosts; required if the source has those of several.")
        List<String> fromHost,
    @Doc("Restore the last snapshots that were taken until this time.") @Nullable Instant before,
    @Doc("Start the VMs that were running.") boolean start,
    @Doc(
            "Confirms that the old host is gone: the VMs replicate to their old destinations again,"
                + " and retention runs there.")
        boolean takeOver,
    @AdminOnly
        @Doc(
            "Write the disks that were left in place to their original paths. Check those with"
                + " `dryRun` first.")
        boolean toOriginal,
    @AdminOnly
        @Doc(
            "Restore over VMs that are off, if they are unreadable or not in the state that"
                + " `before` selects. Their present state is saved first. `toOriginal` allows that"
                + " too.")
        boolean replace,
    @AdminOnly
        @Doc(
            "Confirms that these existing images and backing files belong to the VMs that name"
                + " them.")
        List<String> attach,
    @Doc("Networks or bridges to replace, each as `OLD=NEW`.") List<String> network,
    @Doc("The URI of libvirt; by default `qemu:///system`, or else that of virsh.")
        @Nullable String libvirt,
    @AdminOnly @Doc("Keep everything in the definitions of the domains and networks.")
        boolean trustDefinition,
    @Doc("Restore damaged snapshots, and those that lack UEFI variables or TPM state.")
        boolean allowDamage,
    @Doc("For a bucket: read it as it was at this time.") @Nullable Instant asOf,
    @Doc("A user is at the terminal, so ssh may ask for a password.") boolean interactive,
    @Doc("Only check the request, and return its plan.") boolean dryRun) {
  public static RestoreHostBuilder of(String source, String pool) {
    return RestoreHostBuilder.builder().source(source).pool(pool);
  }

  public RestoreHostBuilder toBuilder() {
    return RestoreHostBuilder.builder(this);
  }
}
