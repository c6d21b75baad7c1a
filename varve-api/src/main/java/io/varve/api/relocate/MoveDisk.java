// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Moves a disk to another pool, with all its snapshots.")
public record MoveDisk(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The target pool.") String to,
    @Doc("Also move the disks that share layers with it; without this, those are refused.")
        boolean withClones,
    @Doc("Only report what would be done.") boolean dryRun) {}
