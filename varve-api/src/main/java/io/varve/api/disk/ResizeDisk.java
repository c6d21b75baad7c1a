// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Changes the virtual size of a disk.")
public record ResizeDisk(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The new size (`80G`), or the amount to add (`+10G`).") String size,
    @Doc("Allow a smaller size, which discards the data beyond it.") boolean shrink) {}
