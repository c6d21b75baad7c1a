// SPDX-License-Identifier: Apache-2.0
package io.varve.api.job;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.Doc;
import io.varve.api.Judged;
import io.varve.api.Problem;
import java.util.List;
import org.jspecify.annotations.Nullable;

@Doc("Jobs, oldest first.")
public record JobList(
    @Doc("The jobs.") List<Job> jobs,
    @Doc("The number of entries that match; present only with `limit` or `offset`.")
        @JsonInclude(JsonInclude.Include.NON_NULL)
        @Nullable Integer total)
    implements Judged {
  @Override
  public @Nullable Problem failedPart(Record request) {
    Problem failure = Job.failures(jobs.stream());
    return switch (request) {
      // The command that queued them has done its own work, and names them.
      case RunJobs run when run.related() -> null;
      case ListJobs _ -> null;
      case AwaitJobs wait when failure == null && wait.timeout() != null ->
          Judged.failedIf(
              jobs.stream()
                  .anyMatch(job -> job.state().runnable() && job.state() != JobState.BLOCKED),
              "some jobs did not finish in time");
      default -> failure;
    };
  }
}
