// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;

@Doc("Moves the disks of a VM to another pool, with all their snapshots.")
public record MoveVm(
    @Doc("The name of the VM.") String vm,
    @Doc("The target pool.") String to,
    @Doc("Also move the disks that share layers with them; without this, those are refused.")
        boolean withClones,
    @Doc("Only report what would be done.") boolean dryRun) {}
