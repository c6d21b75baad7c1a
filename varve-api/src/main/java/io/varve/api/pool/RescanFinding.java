// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;

@Doc("A file that did not fit into a pool.")
public record RescanFinding(
    @Doc("Its path on the server.") String file,
    @Doc("What is wrong with it.") String problem,
    @Doc("What was done, or what to do; may be empty.") String cure) {}
