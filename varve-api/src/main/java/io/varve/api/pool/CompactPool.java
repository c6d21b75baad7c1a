// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("Frees space and shortens chains without deleting a snapshot.")
public record CompactPool(
    @Doc("The pool.") String pool,
    @Doc("Only report what would be moved and freed.") boolean dryRun,
    @Doc("Queue the jobs and return.") boolean background) {}
