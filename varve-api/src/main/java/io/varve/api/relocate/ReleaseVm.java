// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import io.varve.api.HostPath;

@Doc(
    "Gives a libvirt VM standalone qcow2 files. The VM may be running. It returns to direct backups"
        + " if it had those, or if the rule has them; otherwise it is unregistered.")
public record ReleaseVm(
    @Doc("The name of the VM.") String vm,
    @Doc("Absolute path of the directory for the files, on the server.") @HostPath String to,
    @Doc("Only report what would be done.") boolean dryRun,
    @Doc(
            "Delete its disks in the pools, with their snapshots. A VM that is off and has no"
                + " clones then gets its files without a copy.")
        boolean deleteSnapshots) {}
