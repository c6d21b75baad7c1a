// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import io.varve.api.HostPath;
import org.jspecify.annotations.Nullable;

@Doc("Applies a diff stream to a disk, or creates the disk from a full stream.")
public record ApplyChanges(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The stream on the server; only a local command may omit it.") @HostPath
        @Nullable String file,
    @Doc("The name of the new snapshot; by default, as at the source.") @Nullable String as,
    @Doc("Use this snapshot as the base, without verifying it.") @Nullable String base,
    @Doc("Keep the disk's own changes in a snapshot of this name.") @Nullable String keepAs,
    @Doc("Discard the disk's own changes.") boolean discard,
    @Doc("Add the snapshot, but do not move the disk to it.") boolean stay) {}
