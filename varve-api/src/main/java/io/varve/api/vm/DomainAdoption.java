// SPDX-License-Identifier: Apache-2.0
package io.varve.api.vm;

import io.varve.api.Doc;
import io.varve.api.relocate.RelocationReport;
import org.jspecify.annotations.Nullable;

@Doc("The move of a libvirt domain's disks into a pool, before a snapshot or a clone.")
public record DomainAdoption(
    @Doc("The VM's name in Varve.") String vm,
    @Doc("The pool that gets the disks.") String pool,
    @Doc("The pool's directory if it is created for them; otherwise null.")
        @Nullable String newDirectory,
    @Doc("What is moved, copied and left out.") RelocationReport report,
    @Doc("The command that gives the VM standalone images again.") String undo,
    @Doc("True if the VM already had disks in a pool. `undo` releases those too.")
        boolean partial) {}
