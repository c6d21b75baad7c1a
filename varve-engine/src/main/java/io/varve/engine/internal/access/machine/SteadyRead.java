// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.time.Duration;

/// Repeats a read of a VM that overlapped another process's snapshot or merge. The VM and the rows
/// switch to the new active layer one after the other, and disagree in between.
public record SteadyRead(Context context, VmCatalog catalog, VmDisks disks) {
  private static final int ATTEMPTS = 100;
  private static final Duration PAUSE = Duration.ofMillis(100);

  public <T> T of(String vm, Problems.Body<T> read) throws IOException {
    boolean mayOverlap = true;
    for (int attempt = 1; ; attempt++) {
      try {
        return read.run();
      } catch (BusyException e) {
        if (e.code() != ProblemCode.CONFLICT || attempt == ATTEMPTS) {
          throw e;
        }
        // A process may have released its lock since the read began, so one more attempt follows.
        boolean locked = isLocked(vm);
        if (locked) {
          Waits.pause(context.config(), PAUSE);
        } else if (!mayOverlap) {
          throw e;
        }
        mayOverlap = locked;
        EngineCall.expireReads();
      }
    }
  }

  private boolean isLocked(String vm) throws IOException {
    for (ResolvedDisk disk : disks.recordedDisks(catalog.require(vm))) {
      if (context.locks().isTaken(disk.poolDir(), disk.disk().family())) {
        return true;
      }
    }
    return false;
  }
}
