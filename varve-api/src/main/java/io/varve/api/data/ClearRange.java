// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Zeroes or discards a range of a disk.")
public record ClearRange(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("The first byte.") long offset,
    @Doc("The number of bytes.") long length) {}
