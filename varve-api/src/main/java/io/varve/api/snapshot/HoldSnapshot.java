// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Places a hold on a snapshot.")
public record HoldSnapshot(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk. Without `pool`, a VM's name means all disks of its snapshot.")
        String disk,
    @Doc("The name of the snapshot.") String snapshot,
    @Doc("The name of the holder; by default, the caller's name.") @Nullable String by,
    @Doc("A one-line reason.") @Nullable String reason) {}
