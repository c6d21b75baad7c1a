// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Recovers a deleted storage snapshot.")
public record UndeleteSnapshot(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk. Without `pool`, a VM's name means all disks of its snapshot.")
        String disk,
    @Doc("The name of the snapshot.") String snapshot,
    @Doc("A new name, if the old one is taken.") @Nullable String as) {}
