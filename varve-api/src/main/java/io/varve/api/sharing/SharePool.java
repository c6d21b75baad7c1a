// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;

@Doc("Shares an existing pool. The other hosts add it if they have it at the same path.")
public record SharePool(
    @Doc("The pool.") String pool,
    @Doc("Accept a file system that is not known to fence a host that has lost its locks.")
        boolean trustStore) {}
