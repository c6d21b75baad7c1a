// SPDX-License-Identifier: Apache-2.0
package io.varve.api.relocate;

import io.varve.api.Doc;
import io.varve.api.HostPath;

@Doc("Releases each VM that has disks in a pool, and continues past one that fails.")
public record ReleaseVms(
    @Doc(
            "Absolute path of the directory for the files, on the server. A file whose name is"
                + " taken gets a number.")
        @HostPath
        String to,
    @Doc("Only report what would be done.") boolean dryRun,
    @Doc(
            "Delete their disks in the pools, with their snapshots. A VM that is off and has no"
                + " clones then gets its files without a copy.")
        boolean deleteSnapshots) {}
