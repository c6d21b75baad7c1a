// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LeakedClusters;
import io.varve.engine.model.JobState;
import io.varve.image.ImageInUseException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// Frees the clusters that crashed merges and flattens have leaked in their target layers.
///
/// It precedes every job of the family. The tree may have changed since the crash, so the next run
/// may have another target, and another job may take the layer first.
final class InterruptedCopies {
  private InterruptedCopies() {}

  static void freeLeaks(Context context, JobRun job) throws IOException {
    List<Args> unclosed =
        context.read(tx -> tx.jobsOfFamily(job.row().pool(), job.row().family())).stream()
            .filter(row -> row.id().equals(job.row().id()) || isUnfinished(row))
            .map(row -> Args.decode(row.args()))
            .filter(args -> args.flag("open") && !args.list("run").isEmpty())
            .toList();
    for (Args args : unclosed) {
      job.alone(() -> freeLeaks(context, job, args));
    }
  }

  private static boolean isUnfinished(JobRow row) {
    return row.state() != JobState.DONE && row.state() != JobState.CANCELLED;
  }

  private static boolean freeLeaks(Context context, JobRun job, Args args) {
    List<UUID> run = args.ids("run");
    UUID kept = run.get(args.textOrNull("kept") == null ? 0 : (int) args.number("kept"));
    // After the commit of a merge, its target has the ID of the top layer.
    Optional<Path> target =
        context
            .read(tx -> tx.layer(kept).or(() -> tx.layer(run.getFirst())))
            .filter(layer -> layer.family().equals(job.row().family()))
            .map(job.poolDir()::file);
    try {
      if (target.isPresent()) {
        LeakedClusters.free(context, target.get());
      }
      return true;
    } catch (ImageInUseException _) {
      // That job is still running, or a VM has the layer. The next run tries again.
      return false;
    }
  }
}
