// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.sharing.PoolHost;
import java.util.List;

@Doc("A new pool.")
public record CreatedPool(
    @JsonUnwrapped Pool pool,
    @Doc("True if its path is a block device.") boolean blockDevice,
    @Doc("True if a virtual pool's directory has images that can be adopted.")
        boolean existingImages,
    @Doc("Where a shared pool is available; empty for any other.") List<PoolHost> sharedBy) {}
