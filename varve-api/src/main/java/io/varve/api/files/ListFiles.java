// SPDX-License-Identifier: Apache-2.0
package io.varve.api.files;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists a directory in a snapshot.")
public record ListFiles(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk, or of a VM that has a disk in the pool.") String disk,
    @Doc("The name of the snapshot; in a repository, `-` for the newest backup.") String snapshot,
    @Doc("A directory or file in the guest; `/` by default.") @Nullable String path,
    @Doc("The partition to read; logical partitions count from 5.") @Nullable Integer partition,
    @Doc("The LVM logical volume to read, as VG/LV.") @Nullable String volume,
    @Doc("Only entries with this name; `*`, `?` and `[…]` are wildcards.") @Nullable String match,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
