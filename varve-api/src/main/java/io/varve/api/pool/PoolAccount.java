// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("The space of a pool. Each layer counts once, however many disks read it.")
public record PoolAccount(
    @Doc("Sum of the sizes of its disks.") long virtualBytes,
    @Doc("Guest data in its layers.") long dataBytes,
    @Doc("Data that several disks or snapshots read.") long sharedBytes,
    @Doc("Unreferenced data.") long deadBytes,
    @Doc("Qcow2 tables.") long indexBytes,
    @Doc("Space that the layer files use.") long allocatedBytes,
    @Doc("Layers that could not be read and are not counted.") int unreadLayers,
    @Doc("Data that only recoverable deleted snapshots and disks read.") long waitingBytes,
    @Doc("Saved memory, firmware variables and metadata of VMs.") long vmStateBytes) {}
