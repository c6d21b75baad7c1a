// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("What a revert would lose.")
public record RevertPreview(
    @Doc("The disk, as POOL/NAME; or the VM, if the snapshot is a VM's.") String disk,
    @Doc("The snapshot to revert to.") String snapshot,
    @Doc("True if changes since `since` are discarded; ask the user before that.")
        boolean discardsChanges,
    @Doc("The snapshot that the disk is based on now; null if it has none.") @Nullable String since,
    @Doc("The data written since then; null for a compute snapshot.") @Nullable Long changedBytes,
    @Doc("How long the revert can be undone; 0 if the changes are lost, or with `keepAs`.")
        long recoverableSeconds,
    @Doc("Why the current state cannot be kept, so that its changes are lost.")
        @Nullable String undoProblem,
    @Doc("The VMs that have this disk. Their other disks are not reverted.") List<String> vms) {}
