// SPDX-License-Identifier: Apache-2.0
package io.varve.api.snapshot;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists the deleted snapshots that can be recovered.")
public record ListDeletedSnapshots(
    @Doc("Only those in this pool.") @Nullable String pool,
    @Doc("Only those of this disk.") @Nullable String disk,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
