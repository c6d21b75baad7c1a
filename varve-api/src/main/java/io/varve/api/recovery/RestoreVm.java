// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Restores a VM from its replica, or continues an interrupted restore.")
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
            "Restore over the registered VM, which must be off and have the source's id. It keeps"
                + " its identity, definition and protection. What is readable stays as a snapshot.")
        boolean replace,
    @AdminOnly
        @Doc(
            "Write the disks of a VM that were left in place back to their original images, and"
                + " create those that are lost. Check the paths with `dryRun` first.")
        boolean toOriginal,
    @Doc(
            "Connect the VM to other networks or bridges, each as `OLD=NEW`. `NEW` is a libvirt"
                + " network or a bridge of this host.")
        @Nullable List<String> network) {
  /// Starts a request for the latest snapshot of `source`.
  public static Builder of(String source) {
    return new Builder(
        new RestoreVm(
            source, null, null, null, null, false, false, false, false, false, false, null, false,
            false, null, false, false, null));
  }

  public Builder toBuilder() {
    return new Builder(this);
  }

  /// Sets the fields of a request by their names.
  public static final class Builder {
    private String source;
    private @Nullable String snapshot;
    private @Nullable String pool;
    private @Nullable String as;
    private @Nullable String libvirt;
    private boolean live;
    private boolean start;
    private boolean disksOnly;
    private boolean trustDefinition;
    private boolean interactive;
    private boolean dryRun;
    private @Nullable List<String> exclude;
    private boolean allowDamage;
    private boolean failback;
    private @Nullable Instant asOf;
    private boolean replace;
    private boolean toOriginal;
    private @Nullable List<String> network;

    private Builder(RestoreVm from) {
      source = from.source;
      snapshot = from.snapshot;
      pool = from.pool;
      as = from.as;
      libvirt = from.libvirt;
      live = from.live;
      start = from.start;
      disksOnly = from.disksOnly;
      trustDefinition = from.trustDefinition;
      interactive = from.interactive;
      dryRun = from.dryRun;
      exclude = from.exclude;
      allowDamage = from.allowDamage;
      failback = from.failback;
      asOf = from.asOf;
      replace = from.replace;
      toOriginal = from.toOriginal;
      network = from.network;
    }

    public Builder source(String value) {
      source = value;
      return this;
    }

    public Builder snapshot(@Nullable String value) {
      snapshot = value;
      return this;
    }

    public Builder pool(@Nullable String value) {
      pool = value;
      return this;
    }

    public Builder as(@Nullable String value) {
      as = value;
      return this;
    }

    public Builder libvirt(@Nullable String value) {
      libvirt = value;
      return this;
    }

    public Builder live(boolean value) {
      live = value;
      return this;
    }

    public Builder start(boolean value) {
      start = value;
      return this;
    }

    public Builder disksOnly(boolean value) {
      disksOnly = value;
      return this;
    }

    public Builder trustDefinition(boolean value) {
      trustDefinition = value;
      return this;
    }

    public Builder interactive(boolean value) {
      interactive = value;
      return this;
    }

    public Builder dryRun(boolean value) {
      dryRun = value;
      return this;
    }

    public Builder exclude(@Nullable List<String> value) {
      exclude = value;
      return this;
    }

    public Builder allowDamage(boolean value) {
      allowDamage = value;
      return this;
    }

    public Builder failback(boolean value) {
      failback = value;
      return this;
    }

    public Builder asOf(@Nullable Instant value) {
      asOf = value;
      return this;
    }

    public Builder replace(boolean value) {
      replace = value;
      return this;
    }

    public Builder toOriginal(boolean value) {
      toOriginal = value;
      return this;
    }

    public Builder network(@Nullable List<String> value) {
      network = value;
      return this;
    }

    public RestoreVm build() {
      return new RestoreVm(
          source,
          snapshot,
          pool,
          as,
          libvirt,
          live,
          start,
          disksOnly,
          trustDefinition,
          interactive,
          dryRun,
          exclude,
          allowDamage,
          failback,
          asOf,
          replace,
          toOriginal,
          network);
    }
  }
}
