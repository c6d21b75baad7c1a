// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.host.PoolTakeover;
import org.jspecify.annotations.Nullable;

@Doc("A pool after a change of its settings.")
public record ConfiguredPool(
    @JsonUnwrapped Pool pool,
    @Doc("Its reserve; null for external storage.") @Nullable Reserve reserve,
    @Doc("Its takeover settings, if the request changed them.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable PoolTakeover takeover,
    @Doc("Its I/O mode.") IoModeSetting ioMode,
    @Doc("Upkeep makes running VMs release deleted layers; null if external or unusable.")
        @Nullable Boolean autoRefresh,
    @Doc(
            "The limit for the reads of mirrors, backups and replicas in bytes per second; 0 for"
                + " none.")
        long readRate) {}
