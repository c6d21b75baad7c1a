// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.merge;

import io.varve.engine.internal.open.OpenRun;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.FreeSpaceGuard;
import io.varve.engine.internal.pool.JobWaitException;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.image.op.ClusterMerge;
import io.varve.image.op.LayerMerge;
import io.varve.image.op.MergeCost;
import java.io.IOException;

/// Merges on a store that is nearly full. A merge copies first and frees afterwards. Where there is
/// no room for both, it goes in small pieces and frees each behind itself, while nobody else reads
/// the layers; or it waits for room.
final class MergeRoom {
  private static final long LEAST_PIECE = 256 << 10;
  private static final long MOST_PIECE = 64 << 20;

  private final Context context;
  private final PoolSite site;

  MergeRoom(Context context, PoolSite site) {
    this.context = context;
    this.site = site;
  }

  private FreeSpaceGuard room() {
    return FreeSpaceGuard.in(context, site.folder());
  }

  boolean lacks(MergeCost cost) {
    FreeSpaceGuard room = room();
    return cost.grownBytes() > room.usable() && !room.shares();
  }

  /// @throws JobWaitException if there is no room
  void require(String what, MergeCost cost) {
    if (lacks(cost)) {
      throw wait(what, cost);
    }
  }

  private JobWaitException wait(String what, MergeCost cost) {
    return new JobWaitException(room().lack(what, cost.grownBytes()));
  }

  /// Begins anew, in pieces.
  ///
  /// @throws JobWaitException if a program reads the layers
  LayerMerge beginAlone(OpenRun run, MergeCost cost) throws IOException {
    String reason = String.valueOf(wait("the merge", cost).getMessage());
    if (room().free() < 4 * LEAST_PIECE) {
      throw new JobWaitException(reason);
    }
    run.beginAlone(reason);
    return ((ClusterMerge) run.merge()).inPieces(piece());
  }

  /// The tables of a piece need room as well.
  private long piece() {
    return Math.clamp(room().free() / 8, LEAST_PIECE, MOST_PIECE);
  }

  /// Frees behind a merge what it has moved; nothing where others read the layers.
  Returns returns(OpenRun run) {
    return new Returns(context, run, piece());
  }

  static final class Returns {
    private final Context context;
    private final OpenRun run;
    private final long piece;
    private final long size;
    private long moved;
    private long from;

    private Returns(Context context, OpenRun run, long piece) {
      this.context = context;
      this.run = run;
      this.piece = piece;
      this.size = run.topLayer().size();
    }

    /// @param cursor up to which all is moved. Behind the disk's size the compressed clusters
    ///   follow, which go with their files
    void moved(long bytes, long cursor) throws IOException {
      moved += bytes;
      if (run.alone() && moved >= piece && cursor <= size) {
        context.step(MergeJob.NAME, "give-back");
        run.giveBack(from, cursor);
        from = cursor;
        moved = 0;
      }
    }
  }
}
