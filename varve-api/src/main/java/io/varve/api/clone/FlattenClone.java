// SPDX-License-Identifier: Apache-2.0
package io.varve.api.clone;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Makes a fast clone independent.")
public record FlattenClone(
    @Doc("The pool of the disk; by default, the only pool that has a disk of this name.")
        @Nullable String pool,
    @Doc("The name of the disk.") String disk,
    @Doc("Queue the job and return, instead of running it.") boolean background) {}
