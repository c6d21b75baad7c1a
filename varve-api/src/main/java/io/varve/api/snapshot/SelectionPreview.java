// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import io.varve.api.disk.DeletionPreview;
import java.util.List;

@Doc("What deleting a selection of snapshots together would do.")
public record SelectionPreview(
    @Doc("The selection with its ranges expanded, as POOL/DISK@NAME.") List<String> snapshots,
    @Doc("Space returned to the file system in total.") long freedBytes,
    @Doc("Data that merges copy in total.") long movedBytes,
    @Doc("Space freed inside images in total, by compute snapshots.") long freedInFileBytes,
    @Doc("The details for each group of disks that share layers, or for each disk.")
        List<DeletionPreview> previews,
    @Doc("Saved memory that is deleted with them, in addition to `freedBytes`.")
        long memoryBytes) {}
