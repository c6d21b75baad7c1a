// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import java.time.Instant;
import org.jspecify.annotations.Nullable;

@Doc("A snapshot that was just taken.")
public record TakenSnapshot(
    @JsonUnwrapped Snapshot snapshot,
    @Doc("The disk's active layer on the server from now on.") String diskFile,
    @Doc("How long it took; absent if it is part of a VM's snapshot.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Long durationMicros,
    @Doc("When upkeep deletes it; absent if it does not expire.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Instant expires) {}
