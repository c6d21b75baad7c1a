// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("Where one range of a disk is stored.")
public record Extent(
    @Doc("Its first byte in the disk.") long start,
    @Doc("Its length.") long length,
    @Doc("How it is stored.") StorageKind kind,
    @Doc("The position of its layer in the chain, 0 for the newest.") @Nullable Integer depth,
    @Doc("The id of that layer.") @Nullable UUID layer,
    @Doc("DISK@NAME for a snapshot, POOL/DISK for an active layer, `retired` or `deleted`.")
        @Nullable String layerName,
    @Doc("Its first byte in the file.") @Nullable Long hostOffset,
    @Doc("The layer's file on the server.") @Nullable String file) {}
