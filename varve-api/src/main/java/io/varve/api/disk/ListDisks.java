// SPDX-License-Identifier: Apache-2.0
package io.varve.api.disk;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists disks.")
public record ListDisks(
    @Doc("Only the disks of this pool.") @Nullable String pool,
    @Doc("Only the disks with this name, pool or POOL/NAME; `*`, `?` and `[…]` are wildcards.")
        @Nullable String match,
    @Doc("Leave out `account`, which reads the indexes of all layers.") boolean noSpace,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
