// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Reverts a disk to a snapshot.")
public record RevertDisk(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk. Without `pool`, a VM's name means all disks of its snapshot.")
        String disk,
    @Doc("The name of the snapshot.") String snapshot,
    @Doc("Keep the current state permanently, as a snapshot with this name.")
        @Nullable String keepAs,
    @Doc("Drop the current state. By default it is kept for 24 hours if it has changes.")
        boolean discard,
    @Doc("Queue the merges and return, instead of running them.") boolean background) {}
