// SPDX-License-Identifier: Apache-2.0
package io.varve.api.clone;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import io.varve.api.job.Job;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

@Doc("What flattening a clone does.")
public record Flattening(
    @Doc("The clone, as POOL/NAME.") String disk,
    @Doc("Number of layers of other disks that it reads.") int layers,
    @Doc("Data to copy.") long movedBytes,
    @Doc("Space to allocate.") long grownBytes,
    @Doc("Space to free.") long freedBytes,
    @Doc("The job that does it; null for a dry run.") @Nullable UUID job,
    @Doc("The jobs that were run or queued, in their current state.")
        @JsonInclude(JsonInclude.Include.NON_EMPTY)
        List<Job> jobResults)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    return Job.failuresAndBlocked(jobResults.stream());
  }
}
