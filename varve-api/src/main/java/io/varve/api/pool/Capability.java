// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Whether a pool supports an operation.")
public record Capability(
    @Doc("True if it does.") boolean allowed,
    @Doc("Why it does or does not.") String reason,
    @Doc("What would make it possible.") @Nullable String cure) {}
