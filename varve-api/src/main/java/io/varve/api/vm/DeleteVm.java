// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Deletes a VM that is off, with its disks in pools and their snapshots.")
public record DeleteVm(
    @Doc("The VM.") String vm,
    @Doc(
            "How long the disks stay recoverable, such as `24h` or `none`; the pool's "
                + "setting by default.")
        @Nullable String grace,
    @Doc("Queue the resulting merges and return.") boolean background,
    @Doc("Also delete the libvirt definition, the UEFI variables and the TPM state.")
        boolean undefine) {}
