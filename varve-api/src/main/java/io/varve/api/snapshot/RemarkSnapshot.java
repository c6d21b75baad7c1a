// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Sets the description or the expiry time of a snapshot.")
public record RemarkSnapshot(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk. Without `pool`, a VM's name means all disks of its snapshot.")
        String disk,
    @Doc("The name of the snapshot.") String snapshot,
    @Doc("`72h`, `30d`, `2026-12-31`, an ISO 8601 time, or `never`.") @Nullable String expires,
    @Doc("A one-line description; empty to remove it.") @Nullable String description) {}
