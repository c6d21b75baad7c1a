// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("Removes layers that are no longer needed.")
public record CollectPool(
    @Doc("The pool.") String pool,
    @Doc("Also remove recoverable deleted snapshots, and the states kept to undo reverts.")
        boolean now) {}
