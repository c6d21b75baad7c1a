// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Reads a file in a snapshot, or a directory or link as a tar archive.")
public record DownloadFiles(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk, or of a VM that has a disk in the pool.") String disk,
    @Doc("The name of the snapshot; in a repository, `-` for the newest backup.") String snapshot,
    @Doc("A file or directory in the guest.") String path,
    @Doc("The partition to read; logical partitions count from 5.") @Nullable Integer partition,
    @Doc("The LVM logical volume to read, as VG/LV.") @Nullable String volume,
    @Doc(
            "Send a tar archive with the guest's owners, modes, ACLs, extended attributes and hard"
                + " links. By default, the files of an archive are private and belong to root.")
        boolean owners) {}
