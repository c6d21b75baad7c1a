// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.engine.Varve;
import io.varve.engine.view.Internals;
import io.varve.ops.scrub.BackgroundChecksums;
import io.varve.server.runtime.PeriodicTasks;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CancellationException;

/// The task that gives new frozen layers their checksums. Unfinished ones are computed again.
final class ChecksumWorker {
  private ChecksumWorker() {}

  static void start(Varve engine, PeriodicTasks.Group tasks, Duration period) {
    Varve varve = Internals.of(engine).view((_, _, _) -> requireRunning(tasks), Set.of());
    tasks.startDelayed(
        "checksums",
        period,
        round -> {
          for (String pool : BackgroundChecksums.pools(varve)) {
            round.attempt(pool, () -> BackgroundChecksums.update(varve, pool).forEach(round::fail));
          }
        });
  }

  private static void requireRunning(PeriodicTasks.Group tasks) {
    if (tasks.isStopping()) {
      throw new CancellationException("the server is stopping");
    }
  }
}
