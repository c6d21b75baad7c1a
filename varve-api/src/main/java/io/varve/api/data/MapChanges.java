// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks where two states of one tree differ.")
public record MapChanges(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The name of a snapshot; by default, the disk's current state.") @Nullable String snapshot,
    @Doc("The other state: DISK@NAME, @NAME or DISK.") String to,
    @Doc("The first byte of the range to map; 0 by default.") @Nullable Long start,
    @Doc("Its length; by default, the rest of the newer state.") @Nullable Long length,
    @Doc("The most buckets to divide the range into, from 1 to 1024; 256 by default.")
        @Nullable Integer buckets) {}
