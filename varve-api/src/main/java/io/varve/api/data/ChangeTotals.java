// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("The sum of all changes between two states.")
public record ChangeTotals(
    @Doc("The virtual size of the older state; 0 for a full difference.") long fromSize,
    @Doc("The virtual size of the newer state.") long toSize,
    @Doc("The number of changed ranges.") long rangeCount,
    @Doc("The bytes that changed to data.") long dataBytes,
    @Doc("The bytes that changed to zeros.") long zeroBytes,
    @Doc("The older state with its pool; null for a full difference.") @Nullable String fromAddress,
    @Doc("The newer state with its pool.") String toAddress) {}
