// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Deletes one disk. Patterns are refused.")
public record DeleteDisk(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("Also delete its snapshots; without this, a disk that has any is refused.")
        boolean withSnapshots,
    @Doc(
            "How long it stays recoverable: `90min`, `24h`, `7d` or `none`; by default, the "
                + "pool's setting.")
        @Nullable String grace,
    @Doc("Queue the merges and return, instead of running them.") boolean background) {}
