// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The snapshots that a search found.")
public record SnapshotMatchList(
    @Doc("The snapshots.") List<SnapshotMatch> snapshots,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total,
    @Doc("The time that `olderThan` stands for; absent without it.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Instant takenBefore) {}
