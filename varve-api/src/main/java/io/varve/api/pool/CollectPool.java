// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("Removes layers that are no longer needed.")
public record CollectPool(
    @Doc("The pool.") String pool,
    @Doc("Also remove deleted snapshots that are still recoverable.") boolean now) {}
