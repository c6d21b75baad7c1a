// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A deleted disk that can be recovered.")
public record DeletedDisk(
    @Doc("Its address, POOL/NAME.") String disk,
    @Doc("When its grace period ends.") Instant until,
    @Doc("Number of snapshots that are recovered with it.") int snapshots,
    @Doc("Space that its files take.") long allocatedBytes,
    @Doc("The deleted VM that `defineVm` recovers together with it; otherwise absent.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable String vm) {}
