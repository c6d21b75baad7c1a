// SPDX-License-Identifier: Apache-2.0
package io.varve.api.system;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Asks for the overview. Filters and paging apply to its rows only.")
public record ShowOverview(
    @Doc("Only rows with this VM, disk or pool; `*`, `?` and `[…]` are wildcards.")
        @Nullable String match,
    @Doc("Leave out the space held by snapshots, which reads the indexes of layers.")
        boolean noSpace,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset,
    @Doc(
            "Accept an overview that is less than this many seconds old, unless a request has"
                + " changed something since. By default, it is collected anew.")
        @Nullable Integer maxAge) {}
