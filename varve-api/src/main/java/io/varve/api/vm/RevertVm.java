// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.util.List;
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
        @Nullable String fetchFrom,
    @Doc(
            "Write the snapshot back to the images of a VM whose disks were left in place, and"
                + " restore its definition. The VM must be off. Check the paths with `dryRun`"
                + " first.")
        @AdminOnly
        boolean toOriginal,
    @Doc("With `toOriginal`: leave the disks on these devices as they are.")
        @Nullable List<String> exclude,
    @Doc("With `toOriginal`: accept a snapshot that lacks UEFI variables or TPM state.")
        boolean allowDamage) {
  /// Starts a request for a VM that is off.
  public static Builder of(String vm, String snapshot) {
    return new Builder(
        new RevertVm(
            vm, snapshot, false, null, false, false, false, false, null, false, null, false));
  }

  public Builder toBuilder() {
    return new Builder(this);
  }

  /// Sets the fields of a request by their names.
  public static final class Builder {
    private final String vm;
    private String snapshot;
    private boolean restart;
    private @Nullable String keepAs;
    private boolean background;
    private boolean resume;
    private boolean restoreDefinition;
    private boolean trustDefinition;
    private @Nullable String fetchFrom;
    private boolean toOriginal;
    private @Nullable List<String> exclude;
    private boolean allowDamage;

    private Builder(RevertVm from) {
      vm = from.vm;
      snapshot = from.snapshot;
      restart = from.restart;
      keepAs = from.keepAs;
      background = from.background;
      resume = from.resume;
      restoreDefinition = from.restoreDefinition;
      trustDefinition = from.trustDefinition;
      fetchFrom = from.fetchFrom;
      toOriginal = from.toOriginal;
      exclude = from.exclude;
      allowDamage = from.allowDamage;
    }

    public Builder snapshot(String value) {
      snapshot = value;
      return this;
    }

    public Builder restart(boolean value) {
      restart = value;
      return this;
    }

    public Builder keepAs(@Nullable String value) {
      keepAs = value;
      return this;
    }

    public Builder background(boolean value) {
      background = value;
      return this;
    }

    public Builder resume(boolean value) {
      resume = value;
      return this;
    }

    public Builder restoreDefinition(boolean value) {
      restoreDefinition = value;
      return this;
    }

    public Builder trustDefinition(boolean value) {
      trustDefinition = value;
      return this;
    }

    public Builder fetchFrom(@Nullable String value) {
      fetchFrom = value;
      return this;
    }

    public Builder toOriginal(boolean value) {
      toOriginal = value;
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

    public RevertVm build() {
      return new RevertVm(
          vm,
          snapshot,
          restart,
          keepAs,
          background,
          resume,
          restoreDefinition,
          trustDefinition,
          fetchFrom,
          toOriginal,
          exclude,
          allowDamage);
    }
  }
}
