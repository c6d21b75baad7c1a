// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Measures the cost of a guest write, on scratch images in the disk's pool.")
public record ProbeIo(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("Guest writes per measurement; 64 by default.") @Nullable Integer writes,
    @Doc("Bytes per write; 4096 by default.") @Nullable Long writeSize,
    @Doc("Cluster size of the scratch images; 65536 by default.") @Nullable Long clusterSize,
    @Doc("Whether they have subclusters; by default, like the pool's new layers.")
        @Nullable Boolean extendedL2) {}
