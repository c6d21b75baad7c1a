// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.mapping;
import static java.util.stream.Collectors.toList;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.model.JobState;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Prunes the job history to the most recent completed jobs of each pool. Failed and cancelled jobs
/// are kept, because they prevent their work from being queued again. A job that deferred or
/// postponed the merge of a layer is kept while that layer exists.
public final class EndedJobs {
  /// The number of completed jobs kept per pool.
  public static final int MOST = 1000;

  /// Job argument: a retired layer whose merge the job deferred.
  public static final String STAYS = "stays";

  /// Job argument: retired layers that the job has punched, and whose merge waits.
  public static final String POSTPONED = "postponed";

  /// Job argument: what a job that is done has left for later. It becomes the job's reason.
  public static final String NOTE = "note";

  private EndedJobs() {}

  /// The layers whose merge the job postponed.
  public static List<UUID> postponed(JobRow job) {
    return job.args().contains(POSTPONED + "=")
        ? Args.decode(job.args()).ids(POSTPONED)
        : List.of();
  }

  /// The layer whose merge the job deferred, or null.
  public static @Nullable UUID staying(JobRow job) {
    // Avoid decoding: the server calls this for every job every few seconds.
    String layer = job.args().contains(STAYS) ? Args.decode(job.args()).textOrNull(STAYS) : null;
    return layer == null || layer.isEmpty() ? null : UUID.fromString(layer);
  }

  private static boolean isNeeded(CatalogTx tx, JobRow job) {
    UUID layer = staying(job);
    return (layer != null && tx.layer(layer).isPresent())
        || postponed(job).stream().anyMatch(each -> tx.layer(each).isPresent());
  }

  /// Deletes the oldest jobs beyond the limit, and returns their number.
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
          // The pool is unavailable.
        }
      }
    }
    return gone;
  }
}
