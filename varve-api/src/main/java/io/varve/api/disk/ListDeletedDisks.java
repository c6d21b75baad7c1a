// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists the deleted disks that can be recovered.")
public record ListDeletedDisks(
    @Doc("Only the disks of this pool.") @Nullable String pool,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
