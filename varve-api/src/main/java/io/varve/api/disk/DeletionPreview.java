// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import java.util.List;

@Doc("What a delete would do, once its jobs have finished and its grace period has ended.")
public record DeletionPreview(
    @Doc("The snapshots that it deletes, as DISK@NAME.") List<String> snapshots,
    @Doc("Space returned to the file system.") long freedBytes,
    @Doc("Data that merges copy.") long movedBytes,
    @Doc("Space freed inside an image, by compute snapshots.") long freedInFileBytes,
    @Doc("The part of that which is returned to the file system, and so is in `freedBytes`.")
        long punchedBytes,
    @Doc("What happens to each layer.") List<DeletionStep> steps,
    @Doc(
            "Disks and snapshots that are backed by the deleted layers; their content stays"
                + " the same.")
        List<String> dependents,
    @Doc("Further explanations.") List<String> notes,
    @Doc("Space that postponed merges return later, in addition to `freedBytes`.")
        long freedLaterBytes) {}
