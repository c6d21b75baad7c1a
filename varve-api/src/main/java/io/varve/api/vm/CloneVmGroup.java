// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.AdminOnly;
import io.varve.api.Buildable;
import io.varve.api.Doc;
import io.varve.api.Secret;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Clones several VMs from one snapshot.")
@Buildable
public record CloneVmGroup(
    @Doc("The VMs, which must be on one host.") List<String> vms,
    @Doc("The snapshot; without one, a group snapshot is taken first.") @Nullable String snapshot,
    @Doc("A name for the clone of each VM, or one prefix: `test` gives `test-app` and `test-db`.")
        List<String> names,
    @Doc("Copy all data, for independent clones.") boolean full,
    @Doc("Create fast clones, and queue jobs that make them independent.") boolean instant,
    @Doc("The pool of the new disks. Another pool needs `full`.") @Nullable String targetPool,
    @Doc("Create this many numbered clones of each VM.") @Nullable Integer count,
    @Doc("Number the clones after the highest existing one.") boolean continueSeries,
    @Doc("The text of cloud-init's user data.") @Secret @Nullable String userData,
    @Doc("Public SSH keys, one per line.") @Secret @Nullable String sshKeys,
    @Doc("The text of cloud-init's network configuration, with `${name}`.") @Secret
        @Nullable String networkConfig,
    @Doc("Reset the guests' identities with virt-sysprep.") boolean sysprep,
    @Doc("Start the clones, in the order of `vms`.") boolean start,
    @Doc("When upkeep stops and deletes the clones, such as `2h`; by default never.")
        @Nullable String expires,
    @Doc(
            "The libvirt network of all their interfaces, which needs an administrator; or `none`"
                + " to remove them.")
        @Nullable String network,
    @Doc("With `start`: wait up to this long, such as `5min`, for each guest's lease or agent.")
        @Nullable String waitFor,
    @AdminOnly
        @Doc(
            "First move the disks of a libvirt domain into a pool, which is created if their file"
                + " system has none.")
        boolean adopt) {
  /// Starts a request without options.
  public static CloneVmGroupBuilder of(
      List<String> vms, @Nullable String snapshot, List<String> names) {
    return CloneVmGroupBuilder.builder().vms(vms).snapshot(snapshot).names(names);
  }
}
