// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import io.varve.api.disk.Account;
import io.varve.api.disk.LayerSpace;
import java.time.Instant;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A node of a snapshot tree.")
public record SnapshotNode(
    @Doc("The id of its layer; for a compute snapshot, the snapshot's id.") UUID id,
    @Doc("The id of the snapshot; null for disks and retired layers.") @Nullable UUID snapshotId,
    @Doc("The `id` of the node that backs it.") @Nullable UUID parent,
    @Doc("False for a compute snapshot whose parent is not recorded.") boolean parentKnown,
    @Doc("What it is.") TreeRole role,
    @Doc("For a snapshot, where it is stored.") @Nullable KindOfSnapshot kind,
    @Doc("For a snapshot, its name.") @Nullable String name,
    @Doc("The disk that it belongs to, as POOL/NAME; empty if that was deleted.") String disk,
    @Doc("True for the current state of the tree's disk.") boolean youAreHere,
    @Doc("True if Varve took it for a clone.") boolean automatic,
    @Doc("Number of layers that it backs directly.") int children,
    @Doc("When the snapshot was taken, or the active layer was created.") Instant created,
    @Doc("The file on the server that holds it.") String file,
    @Doc("If another program has modified its file, when that last happened.")
        @Nullable Instant written,
    @Doc("The space of its layer.") LayerSpace space,
    @Doc("Its data; null for a deleted snapshot, or if that is unknown or was not requested.")
        @Nullable Account account,
    @Doc("For a snapshot, its description and expiry.") @Nullable Remark remark,
    @Doc("Its hold, if it has one.") @Nullable Hold hold,
    @Doc("Present for a deleted snapshot that can be recovered.")
        @Nullable Recoverable recoverable) {}
