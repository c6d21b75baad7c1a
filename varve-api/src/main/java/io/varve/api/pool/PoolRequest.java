// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("Names one pool.")
public record PoolRequest(@Doc("Its name.") String pool) {}
