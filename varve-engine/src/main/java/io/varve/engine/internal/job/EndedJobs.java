// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.job;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.mapping;
import static java.util.stream.Collectors.toList;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.journal.Args;
import io.varve.engine.model.JobState;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Jobs that are done are listed for a time: the last of each pool. One that was cancelled or has
/// failed stays, because it tells that its work is not to be begun again. So does one that has left
/// a layer unmerged, as long as that layer is there.
public final class EndedJobs {
  /// Done jobs of a pool that stay.
  public static final int MOST = 1000;

  /// Among the arguments of a job: a retired layer that it has left unmerged on purpose.
  public static final String STAYS = "stays";

  private EndedJobs() {}

  /// The layer that a job has left unmerged on purpose, or null.
  public static @Nullable UUID staying(JobRow job) {
    // The server asks this of all jobs every few seconds.
    String layer = job.args().contains(STAYS) ? Args.decode(job.args()).textOrNull(STAYS) : null;
    return layer == null || layer.isEmpty() ? null : UUID.fromString(layer);
  }

  private static boolean isNeeded(CatalogTx tx, JobRow job) {
    UUID layer = staying(job);
    return layer != null && tx.layer(layer).isPresent();
  }

  /// Lets the oldest go where there are more. Returns how many went.
  public static int tidy(CatalogTx tx) {
    Map<UUID, List<UUID>> done =
        tx.jobs().stream()
            .filter(job -> job.state() == JobState.DONE && !isNeeded(tx, job))
            .collect(groupingBy(JobRow::pool, mapping(JobRow::id, toList())));
    int gone = 0;
    for (List<UUID> jobs : done.values()) {
      if (jobs.size() > MOST) {
        List<UUID> oldest = jobs.subList(0, jobs.size() - MOST);
        try {
          tx.deleteJobs(oldest);
          gone += oldest.size();
        } catch (VarveException _) {
          // The pool is away.
        }
      }
    }
    return gone;
  }
}
