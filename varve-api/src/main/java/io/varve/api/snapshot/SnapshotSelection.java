// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.time.Instant;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The snapshots that a selection found.")
public record SnapshotSelection(
    @Doc("Those that can be deleted, as POOL/DISK@NAME.") List<String> snapshots,
    @Doc("Those that were left out because they are held or have clones.") List<String> skipped,
    @Doc("The time that `olderThan` stands for; absent without it.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Instant takenBefore) {}
