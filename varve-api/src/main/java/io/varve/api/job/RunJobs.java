// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import io.varve.api.Doc;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Runs several jobs.")
public record RunJobs(
    @Doc("Ids or prefixes of the jobs to run; empty for all runnable jobs.") List<String> jobs,
    @Doc("Only the runnable jobs of this pool; excludes `jobs`.") @Nullable String pool,
    @Doc("Also run the jobs of disks that share layers with those of `jobs`.") boolean related) {}
