// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("A disk of a VM.")
public record VmDisk(
    @Doc("The VM's name for it; null if the VM cannot be queried.") @Nullable String device,
    @Doc("The file that the VM has open, or opens at its next start.") String file,
    @Doc("Its address `pool/disk`; null if it is in no pool.") @Nullable String disk) {}
