// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.image.op.internal.ClusterMerge;
import io.varve.image.op.internal.LayerMerge;
import io.varve.image.op.internal.MergeCost;
import java.io.IOException;

/// Handles merges on a nearly full file system. A merge normally frees space only after it has
/// copied everything. If both copies do not fit, it locks out all readers and frees the source data
/// in small chunks as it copies. Failing that, it waits for free space.
record MergeSpaceGuard(Context context, PoolDirectory poolDir) {
  private static final long MIN_CHUNK = 256 << 10;
  private static final long MAX_CHUNK = 64 << 20;

  private FreeSpaceGuard freeSpace() {
    return FreeSpaceGuard.in(context, poolDir.folder());
  }

  boolean lacks(MergeCost cost) {
    FreeSpaceGuard space = freeSpace();
    return cost.grownBytes() > space.usable() && !space.shares();
  }

  /// @throws JobWaitException if there is not enough free space
  void require(String what, MergeCost cost) {
    if (lacks(cost)) {
      throw wait(what, cost);
    }
  }

  private JobWaitException wait(String what, MergeCost cost) {
    return new JobWaitException(freeSpace().lack(what, cost.grownBytes()));
  }

  /// Restarts the merge in chunks, with exclusive access.
  ///
  /// @throws JobWaitException if a process reads the layers, or even a chunk does not fit
  LayerMerge beginAlone(OpenRun run, MergeCost cost) throws IOException {
    String reason = String.valueOf(wait("the merge", cost).getMessage());
    if (freeSpace().free() < 4 * MIN_CHUNK) {
      throw new JobWaitException(reason);
    }
    run.beginAlone(reason);
    return ((ClusterMerge) run.merge()).inPieces(chunkSize());
  }

  /// The chunk size, which leaves space for the chunk's qcow2 tables.
  private long chunkSize() {
    return Math.clamp(freeSpace().free() / 8, MIN_CHUNK, MAX_CHUNK);
  }

  /// Frees source data as the merge advances. Does nothing without exclusive access.
  Returns returns(OpenRun run) {
    return new Returns(context, run, chunkSize());
  }

  static final class Returns {
    private final Context context;
    private final OpenRun run;
    private final long chunk;
    private final long size;
    private long moved;
    private long from;

    private Returns(Context context, OpenRun run, long chunk) {
      this.context = context;
      this.run = run;
      this.chunk = chunk;
      this.size = run.topLayer().size();
    }

    /// @param cursor the end of the copied range. Values beyond the disk's size refer to compressed
    ///   clusters, which are freed only when their files are deleted
    void moved(long bytes, long cursor) throws IOException {
      moved += bytes;
      if (run.alone() && moved >= chunk && cursor <= size) {
        context.step(MergeJob.NAME, "give-back");
        run.giveBack(from, cursor);
        from = cursor;
        moved = 0;
      }
    }
  }
}
