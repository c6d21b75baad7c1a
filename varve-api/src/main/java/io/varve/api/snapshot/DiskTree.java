// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The snapshots of a disk, the layers that back them, and their clones.")
public record DiskTree(
    @Doc("The disk, as POOL/NAME.") String disk,
    @Doc("True if the disk may differ from the snapshot that it is based on.")
        boolean changedSinceParent,
    @Doc("Why the disk cannot be used now.") @Nullable String problem,
    @Doc("The nodes, each after its parent.") List<SnapshotNode> nodes) {}
