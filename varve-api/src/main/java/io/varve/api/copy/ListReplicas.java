// SPDX-License-Identifier: Apache-2.0
package io.varve.api.copy;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists replicas.")
public record ListReplicas(
    @Doc("Only those of this pool or disk; `*`, `?` and `[…]` are wildcards.")
        @Nullable String match,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
