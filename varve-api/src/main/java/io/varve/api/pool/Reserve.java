// SPDX-License-Identifier: Apache-2.0
package io.varve.api.pool;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Free space that imports and merges leave untouched: the smaller of two limits.")
public record Reserve(
    @Doc("Share of the file system, or null for no such limit.") @Nullable Integer percent,
    @Doc("Fixed size, or null for no such limit.") @Nullable Long maxBytes) {}
