// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Waits for several jobs.")
public record AwaitJobs(
    @Doc("Ids or prefixes of the jobs; empty for all runnable jobs.") List<String> jobs,
    @Doc("Maximum time to wait, such as `30s` or `10min`; no limit by default.")
        @Nullable String timeout) {}
