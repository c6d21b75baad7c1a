// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks which layers define which parts of a disk or a snapshot.")
public record MapLayers(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The name of a snapshot; by default, the disk's current state.") @Nullable String snapshot,
    @Doc("The first byte of the range to map; 0 by default.") @Nullable Long start,
    @Doc("Its length; by default, the rest of the disk.") @Nullable Long length,
    @Doc("The most buckets to divide the range into, from 1 to 1024; 256 by default.")
        @Nullable Integer buckets,
    @Doc("The most layers to return, from 1 to 256; 64 by default.") @Nullable Integer limit,
    @Doc("The number of newer layers to skip.") @Nullable Integer offset) {}
