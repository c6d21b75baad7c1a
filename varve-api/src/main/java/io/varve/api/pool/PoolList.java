// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import java.util.List;

@Doc("Pools, by name.")
public record PoolList(
    @Doc("The pools.") List<Pool> pools,
    @Doc("Those of their file systems that are nearly full.") List<LowSpace> lowSpace) {}
