// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Takes a snapshot of a disk.")
public record CreateSnapshot(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The name of the snapshot.") String name,
    @Doc("`auto` by default.") @Nullable RequestedKind kind,
    @Doc("A one-line description.") @Nullable String description,
    @Doc("When upkeep deletes it: `72h`, `30d`, `2026-12-31` or an ISO 8601 time.")
        @Nullable String expires) {}
