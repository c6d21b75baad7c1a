// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.disk.DiskCopy;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("A new VM.")
public record ClonedVm(
    @Doc("Its name.") String name,
    @Doc("How it is reached; null for plain QEMU, which has no stored definition.")
        @Nullable String address,
    @Doc("Its disks.") List<DiskCopy> disks,
    @Doc("Other files that were copied for it, such as UEFI variables.") List<String> files,
    @Doc("Writable devices of the original that it does not have.") List<String> left,
    @Doc("How its definition differs from the original's.") List<DefinitionChange> changes,
    @Doc("True if it gets its disks from the server, like the original.") boolean served,
    @Doc("Steps that failed without harm to the clone.") List<String> warnings,
    @Doc("For plain QEMU, the QMP socket at which it is registered.")
        @Nullable String monitorSocket,
    @Doc("The host name in its seed; null for an exact copy, or if the user data overrides it.")
        @Nullable String hostName,
    @Doc("Its `${address}` in the network configuration.") @Nullable String ipAddress,
    @Doc(
            "True if it was started, or resumed with its own identity. If that failed, `warnings`"
                + " has the reason.")
        boolean started,
    @Doc("True if it lacks a disk of its snapshot, which `warnings` names.") boolean incomplete,
    @Doc(
            "With `waitFor`: the IP addresses of its guest, IPv4 first. Null if it has neither"
                + " answered nor got a lease, and `warnings` has the reason.")
        @Nullable List<String> guestAddresses,
    @Doc("When upkeep deletes it; null for never.") @Nullable Instant expires) {

  public ClonedVm withGuest(
      boolean isStarted, @Nullable List<String> addresses, List<String> allWarnings) {
    return new ClonedVm(
        name,
        address,
        disks,
        files,
        left,
        changes,
        served,
        allWarnings,
        monitorSocket,
        hostName,
        ipAddress,
        isStarted,
        incomplete,
        addresses,
        expires);
  }
}
