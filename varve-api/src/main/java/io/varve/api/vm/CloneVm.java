// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.Secret;
import org.jspecify.annotations.Nullable;

@Doc("Creates VMs from a snapshot of another VM.")
public record CloneVm(
    @Doc("The original.") String vm,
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
    @Doc("Start the clones. Check `started` in the result.") boolean start) {}
