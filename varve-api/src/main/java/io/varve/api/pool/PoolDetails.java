// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("A pool with its space.")
public record PoolDetails(
    @JsonUnwrapped Pool pool,
    @Doc("The size of the reserve on this file system.") long reserveBytes,
    @Doc("Its space.") PoolAccount account,
    @Doc("The reserve as configured.") Reserve reserve,
    @Doc("Its I/O mode; null if the pool cannot be used.") @Nullable IoModeSetting ioMode,
    @Doc("Upkeep makes running VMs release deleted layers; null if external or unusable.")
        @Nullable Boolean autoRefresh,
    @Doc("Deleted layers that are still open; null if the pool cannot be used.")
        @Nullable HeldFiles heldOpen,
    @Doc(
            "The limit for the reads of mirrors, backups and replicas in bytes per second; 0 for"
                + " none.")
        long readRate) {}
