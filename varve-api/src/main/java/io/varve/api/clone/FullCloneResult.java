// SPDX-License-Identifier: Apache-2.0
package io.varve.api.clone;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import io.varve.api.Doc;
import io.varve.api.disk.DiskCopy;
import io.varve.api.job.Job;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("A full clone.")
public record FullCloneResult(
    @JsonUnwrapped DiskCopy copy,
    @Doc("For an instant clone, the job that copies its data.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable UUID job,
    @Doc("The jobs that were run or queued, in their current state.")
        @JsonInclude(JsonInclude.Include.NON_EMPTY)
        List<Job> jobResults,
    @Doc("How long the operation took, without its jobs.") long durationMicros) {}
