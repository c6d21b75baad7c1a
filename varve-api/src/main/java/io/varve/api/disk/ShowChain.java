// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks about the backing chain of a disk.")
public record ShowChain(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("A snapshot that was just taken; if a VM was running then, QEMU's limits apply.")
        @Nullable String snapshot,
    @Doc("A VM opens the disk, so QEMU's limits apply.") boolean vm) {}
