// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists pools.")
public record ListPools(
    @Doc("Only pools with this name; `*`, `?` and `[…]` are wildcards.") @Nullable String match) {}
