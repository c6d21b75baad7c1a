// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.job;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class StalledJobsTest {
  private static final Instant NOW = Instant.parse("2026-01-05T10:00:00Z");

  private static JobView job(JobState state, int hours) {
    Instant created = NOW.minus(Duration.ofHours(hours));
    return new JobView(
        new UUID(1, 1),
        "p",
        "merge",
        "web@a",
        state,
        0,
        0,
        0,
        0,
        null,
        "a VM reads it",
        created,
        null,
        null,
        null);
  }

  @Test
  void onlyAJobThatHasWaitedForDaysIsReported() {
    List<JobView> jobs =
        List.of(job(JobState.WAITING, 47), job(JobState.WAITING, 73), job(JobState.DONE, 100));
    assertThat(StalledJobs.warnings(jobs, NOW))
        .singleElement()
        .asString()
        .contains("merge of web@a", "3 days ago", "a VM reads it");
  }
}
