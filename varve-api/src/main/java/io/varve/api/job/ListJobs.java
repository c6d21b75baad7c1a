// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;
import org.jspecify.annotations.Nullable;

@Doc("Lists jobs.")
public record ListJobs(
    @Doc("Only the jobs of this pool or disk; `*`, `?` and `[…]` are wildcards.")
        @Nullable String match,
    @Doc("Only jobs in this state, whether finished or not.") @Nullable JobState state,
    @Doc("Include finished, failed and cancelled jobs.") boolean all,
    @Doc("The maximum number of entries to return; all by default.") @Nullable Integer limit,
    @Doc("The number of entries to skip.") @Nullable Integer offset) {}
