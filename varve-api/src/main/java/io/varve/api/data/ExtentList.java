// SPDX-License-Identifier: Apache-2.0
package io.varve.api.data;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Where the bytes of a range are stored, in ascending order.")
public record ExtentList(
    @Doc("The disk or snapshot, as it was given.") String source,
    @Doc("The parts of the range.") List<Extent> extents,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total) {}
