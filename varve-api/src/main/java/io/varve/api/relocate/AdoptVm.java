// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Registers a libvirt VM and moves its disks into a pool. The VM may be running.")
public record AdoptVm(
    @Doc("The libvirt domain: `NAME` or `URI#NAME`.") String domain,
    @Doc("The pool; may be left out if there is only one, unless that is used for backups.")
        @Nullable String pool,
    @Doc("The VM's name in Varve; by default, that of the domain.") @Nullable String name,
    @Doc("Devices to leave as they are, such as `vdb`.") List<String> exclude,
    @Doc("Copy every file, and leave the originals.") boolean copy,
    @Doc("Only report what would be done.") boolean dryRun) {}
