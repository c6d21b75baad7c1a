// SPDX-License-Identifier: Apache-2.0
package io.varve.api.recovery;

import io.varve.api.AdminOnly;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Boots a temporary clone of a VM snapshot, without a network.")
public record VerifyVm(
    @Doc("A registered VM, or the name that a replica's VM has on its own host.") String vm,
    @Doc("The pool that has the snapshot; needed if several pools have the VM.")
        @Nullable String pool,
    @Doc("The snapshot; by default the newest one of the current branch.")
        @Nullable String snapshot,
    @Doc("A regular expression to wait for on the serial console, instead of the guest agent.")
        @Nullable String pattern,
    @Doc("How long to wait, such as `90s`; 5 minutes by default.") @Nullable String timeout,
    @AdminOnly
        @Doc(
            "The URI of libvirt; by default that of the VM, `qemu:///system`, or else that of"
                + " virsh.")
        @Nullable String libvirt,
    @Doc("Boot without the disks on these devices, such as `vdb`.") @Nullable List<String> exclude,
    @AdminOnly
        @Doc(
            "Test the VM's backup in this repository. It is restored into `pool` for the test, and"
                + " the result is not stored.")
        @Nullable String repository) {}
