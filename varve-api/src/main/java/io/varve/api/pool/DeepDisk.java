// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("A disk that compaction cannot make shallow enough.")
public record DeepDisk(
    @Doc("Its address.") String disk,
    @Doc("Number of layers.") int depth,
    @Doc("Layers that are snapshots.") int snapshots,
    @Doc("Retired layers that other disks read too.") int shared) {}
