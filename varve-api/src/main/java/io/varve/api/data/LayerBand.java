// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import io.varve.api.disk.LayerSpace;
import io.varve.api.snapshot.TreeRole;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("One layer in a map.")
public record LayerBand(
    @Doc("The layer's id, as in the snapshot tree.") UUID id,
    @Doc(
            "POOL/DISK@NAME for a snapshot, POOL/DISK for an active layer, null for a "
                + "deleted one.")
        @Nullable String name,
    @Doc("What the layer is.") TreeRole role,
    @Doc("Its position in the chain, 0 for the newest.") int depth,
    @Doc("The space of the whole layer.") LayerSpace space,
    @Doc("For each bucket, the bytes that the layer defines as data or as zeros.")
        List<Long> mappedBytes,
    @Doc("For each bucket, the part of those that no newer layer hides.")
        List<Long> visibleBytes) {}
