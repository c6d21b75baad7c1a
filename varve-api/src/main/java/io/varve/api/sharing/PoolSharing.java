// SPDX-License-Identifier: Apache-2.0
package io.varve.api.sharing;

import io.varve.api.Doc;
import java.util.List;

@Doc("Where a shared pool is available.")
public record PoolSharing(
    @Doc("The pool.") String pool, @Doc("Each host of the cluster.") List<PoolHost> hosts) {}
