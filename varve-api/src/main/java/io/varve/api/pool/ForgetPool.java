// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("Removes a pool from the catalog and keeps its files.")
public record ForgetPool(
    @Doc("The pool.") String pool, @Doc("Even if it has disks.") boolean withDisks) {}
