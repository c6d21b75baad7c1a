// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Deletes a VM with its disks in pools, their snapshots and its libvirt domain.")
public record DeleteVm(
    @Doc("The VM.") String vm,
    @Doc(
            "How long the VM stays recoverable, such as `7d` or `none`. The default is the pool's"
                + " setting, and at least 24 hours if a user has taken one of its snapshots.")
        @Nullable String grace,
    @Doc("Queue the resulting merges and return.") boolean background,
    @Doc(
            "Delete the UEFI variables and the TPM state even if a disk outside the pools stays,"
                + " and fail if there is no libvirt definition.")
        boolean undefine,
    @Doc("Power the VM off if it is running, and drop its managed save.") boolean force) {}
