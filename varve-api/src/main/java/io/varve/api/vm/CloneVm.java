// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Buildable;
import io.varve.api.Doc;
import io.varve.api.Secret;
import org.jspecify.annotations.Nullable;

@Doc("Creates VMs from a snapshot of another VM.")
@Buildable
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
    @Doc("When upkeep stops and deletes the clones, such as `2h`; by default never.")
        @Nullable String expires,
    @Doc(
            "The libvirt network of all their interfaces, which needs an administrator; or `none`"
                + " to remove them.")
        @Nullable String network,
    @Doc(
            "With `start` or `resume`: wait up to this long, such as `5min`, for each guest's lease"
                + " or agent.")
        @Nullable String waitFor,
    @AdminOnly
        @Doc(
            "First move the disks of a libvirt domain into a pool, which is created if their file"
                + " system has none.")
        boolean adopt,
    @Doc(
            "Start fast clones from the snapshot's memory, each with its own identity. Check"
                + " `started` in the result.")
        boolean resume) {
  /// For one fast clone that is an exact copy.
  public static CloneVmBuilder of(String vm, @Nullable String snapshot, String name) {
    return CloneVmBuilder.builder().vm(vm).snapshot(snapshot).name(name);
  }

  /// The same request for another original.
  public CloneVm withVm(String value) {
    return CloneVmBuilder.builder(this).vm(value).build();
  }
}
