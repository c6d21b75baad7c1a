// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("Names a witness of a pool.")
public record WitnessRequest(
    @Doc("The pool.") String pool, @Doc("The witness's name.") String witness) {}
