// SPDX-License-Identifier: Apache-2.0
package io.varve.api.doctor;

import io.varve.api.Doc;
import io.varve.api.HostPath;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Moves a qcow2 backing chain into a pool.")
public record AdoptDisk(
    @Doc("The pool; may be left out if there is only one.") @Nullable String pool,
    @Doc("The new disk's name.") String name,
    @Doc("Absolute path of the top of the chain, on the server.") @HostPath String file,
    @Doc("Absolute paths of backing files that are in other directories.") @HostPath
        List<String> bases,
    @Doc("Other disks that share a backing file with the first, each as `NAME=FILE`.")
        List<String> also,
    @Doc("Names for the backing files, oldest first.") List<String> snapshots,
    @Doc("Copy the files instead of moving them.") boolean copy,
    @Doc("Only report what would be done.") boolean dryRun) {}
