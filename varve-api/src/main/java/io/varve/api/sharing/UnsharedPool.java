// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("A pool that belongs to no cluster.")
public record UnsharedPool(@Doc("The pool.") String pool) {}
