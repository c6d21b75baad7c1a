// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Deletes a snapshot from all disks of a VM.")
public record DeleteVmSnapshot(
    @Doc("The VM.") String vm,
    @Doc("The snapshot.") String snapshot,
    @Doc(
            "How long it stays recoverable, such as `24h` or `none`; the pool's setting by "
                + "default.")
        @Nullable String grace,
    @Doc("Queue the resulting merges and return.") boolean background) {}
