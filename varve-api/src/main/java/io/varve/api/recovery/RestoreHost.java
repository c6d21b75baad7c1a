// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc(
    "Compares the VMs of a source with this host, and restores what is missing. Repeat it to do"
        + " what is left.")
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
  public static Builder of(String source, String pool) {
    return new Builder(
        new RestoreHost(
            source, pool, List.of(), List.of(), null, false, false, false, false, List.of(),
            List.of(), null, false, false, null, false, false));
  }

  public Builder toBuilder() {
    return new Builder(this);
  }

  /// Sets the fields of a request by their names.
  public static final class Builder {
    private final String source;
    private final String pool;
    private List<String> except;
    private List<String> fromHost;
    private @Nullable Instant before;
    private boolean start;
    private boolean takeOver;
    private boolean toOriginal;
    private boolean replace;
    private List<String> attach;
    private List<String> network;
    private @Nullable String libvirt;
    private boolean trustDefinition;
    private boolean allowDamage;
    private @Nullable Instant asOf;
    private boolean interactive;
    private boolean dryRun;

    private Builder(RestoreHost from) {
      source = from.source;
      pool = from.pool;
      except = from.except;
      fromHost = from.fromHost;
      before = from.before;
      start = from.start;
      takeOver = from.takeOver;
      toOriginal = from.toOriginal;
      replace = from.replace;
      attach = from.attach;
      network = from.network;
      libvirt = from.libvirt;
      trustDefinition = from.trustDefinition;
      allowDamage = from.allowDamage;
      asOf = from.asOf;
      interactive = from.interactive;
      dryRun = from.dryRun;
    }

    public Builder except(List<String> value) {
      except = value;
      return this;
    }

    public Builder fromHost(List<String> value) {
      fromHost = value;
      return this;
    }

    public Builder before(@Nullable Instant value) {
      before = value;
      return this;
    }

    public Builder start(boolean value) {
      start = value;
      return this;
    }

    public Builder takeOver(boolean value) {
      takeOver = value;
      return this;
    }

    public Builder toOriginal(boolean value) {
      toOriginal = value;
      return this;
    }

    public Builder replace(boolean value) {
      replace = value;
      return this;
    }

    public Builder attach(List<String> value) {
      attach = value;
      return this;
    }

    public Builder network(List<String> value) {
      network = value;
      return this;
    }

    public Builder libvirt(@Nullable String value) {
      libvirt = value;
      return this;
    }

    public Builder trustDefinition(boolean value) {
      trustDefinition = value;
      return this;
    }

    public Builder allowDamage(boolean value) {
      allowDamage = value;
      return this;
    }

    public Builder asOf(@Nullable Instant value) {
      asOf = value;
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

    public RestoreHost build() {
      return new RestoreHost(
          source,
          pool,
          except,
          fromHost,
          before,
          start,
          takeOver,
          toOriginal,
          replace,
          attach,
          network,
          libvirt,
          trustDefinition,
          allowDamage,
          asOf,
          interactive,
          dryRun);
    }
  }
}
