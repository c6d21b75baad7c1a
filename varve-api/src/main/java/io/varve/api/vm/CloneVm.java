// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import io.varve.api.Secret;
import org.jspecify.annotations.Nullable;

@Doc("Creates VMs from a snapshot of another VM.")
public record CloneVm(
    @Doc("The original; with `adopt`, also a libvirt domain as `NAME` or `URI#NAME`.") String vm,
    @Doc("The snapshot; without one, a snapshot is taken first.") @Nullable String snapshot,
    @Doc("The name of the clone and its disks.") String name,
    @Doc("Copy all data, for an independent clone.") boolean full,
    @Doc("Create this many clones, numbered from `NAME-001`.") @Nullable Integer count,
    @Doc("The text of cloud-init's user data; may be empty. Each clone gets a seed disk.") @Secret
        @Nullable String userData,
    @Doc("Public SSH keys, one per line. Uses cloud-init unless `sysprep` is set.") @Secret
        @Nullable String sshKeys,
    @Doc("The text of cloud-init's network configuration, with `${address}` and `${name}`.") @Secret
        @Nullable String networkConfig,
    @Doc("The first clone's `${address}`, such as `192.0.2.10/24`; the others count up.")
        @Nullable String firstAddress,
    @Doc("Reset the guest's identity with virt-sysprep, on a layer that the clones share.")
        boolean sysprep,
    @Doc("Start the clones. Check `started` in the result.") boolean start,
    @Doc("Create fast clones that can start at once, and queue jobs that make them independent.")
        boolean instant,
    @Doc(
            "The pool of the new disks; by default, those of the originals, unless these are"
                + " mirrors in a backup pool. Another pool needs `full`.")
        @Nullable String targetPool,
    @Doc(
            "Number the clones after the highest existing `NAME-NNN`. `firstAddress` stays that of"
                + " `NAME-001`.")
        boolean continueSeries,
    @AdminOnly
        @Doc(
            "First move the disks of a libvirt domain into a pool, which is created if their file"
                + " system has none.")
        boolean adopt) {
  /// For one fast clone that is an exact copy.
  public static Builder of(String vm, @Nullable String snapshot, String name) {
    return new Builder(vm, snapshot, name);
  }

  /// The same request for another original.
  public CloneVm withVm(String value) {
    return new CloneVm(
        value,
        snapshot,
        name,
        full,
        count,
        userData,
        sshKeys,
        networkConfig,
        firstAddress,
        sysprep,
        start,
        instant,
        targetPool,
        continueSeries,
        adopt);
  }

  /// Sets the fields by name.
  public static final class Builder {
    private final String vm;
    private final @Nullable String snapshot;
    private final String name;
    private boolean full;
    private @Nullable Integer count;
    private @Nullable String userData;
    private @Nullable String sshKeys;
    private @Nullable String networkConfig;
    private @Nullable String firstAddress;
    private boolean sysprep;
    private boolean start;
    private boolean instant;
    private @Nullable String targetPool;
    private boolean continueSeries;
    private boolean adopt;

    private Builder(String vm, @Nullable String snapshot, String name) {
      this.vm = vm;
      this.snapshot = snapshot;
      this.name = name;
    }

    public Builder full(boolean value) {
      full = value;
      return this;
    }

    public Builder count(@Nullable Integer value) {
      count = value;
      return this;
    }

    public Builder userData(@Nullable String value) {
      userData = value;
      return this;
    }

    public Builder sshKeys(@Nullable String value) {
      sshKeys = value;
      return this;
    }

    public Builder networkConfig(@Nullable String value) {
      networkConfig = value;
      return this;
    }

    public Builder firstAddress(@Nullable String value) {
      firstAddress = value;
      return this;
    }

    public Builder sysprep(boolean value) {
      sysprep = value;
      return this;
    }

    public Builder start(boolean value) {
      start = value;
      return this;
    }

    public Builder instant(boolean value) {
      instant = value;
      return this;
    }

    public Builder targetPool(@Nullable String value) {
      targetPool = value;
      return this;
    }

    public Builder continueSeries(boolean value) {
      continueSeries = value;
      return this;
    }

    public Builder adopt(boolean value) {
      adopt = value;
      return this;
    }

    public CloneVm build() {
      return new CloneVm(
          vm,
          snapshot,
          name,
          full,
          count,
          userData,
          sshKeys,
          networkConfig,
          firstAddress,
          sysprep,
          start,
          instant,
          targetPool,
          continueSeries,
          adopt);
    }
  }
}
