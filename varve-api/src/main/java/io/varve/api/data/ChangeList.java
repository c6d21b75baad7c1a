// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("The ranges that differ between two states, in ascending order.")
public record ChangeList(
    @Doc("The older state, as it was given; null for a full difference.") @Nullable String from,
    @Doc("The newer state, as it was given.") String to,
    @Doc("The ranges.") List<ChangedRange> ranges,
    @JsonUnwrapped ChangeTotals totals) {}
