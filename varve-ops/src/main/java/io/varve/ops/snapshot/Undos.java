// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.snapshot;

import io.varve.api.ApiException;
import io.varve.api.snapshot.DeletedSnapshot;
import io.varve.engine.DiskAddress;
import io.varve.engine.Varve;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.view.Undo;
import io.varve.ops.OperationContext;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Converts between requests and results, and what a revert does with the state that it replaces.
public final class Undos {
  private Undos() {}

  /// When the replaced state expires; null if it is named or discarded.
  public static @Nullable Instant keepUntil(
      OperationContext context, @Nullable String keepAs, boolean discard) {
    if (keepAs != null && discard) {
      throw ApiException.usage("`keepAs` and `discard` exclude each other", "give one of them");
    }
    return keepAs != null || discard ? null : context.clock().instant().plus(Undo.PERIOD);
  }

  /// How long the changes stay, unless the request names their snapshot.
  public static long recoverableSeconds(@Nullable Instant keepUntil, @Nullable String obstacle) {
    return keepUntil == null || obstacle != null ? 0 : Undo.PERIOD.toSeconds();
  }

  /// The expiring snapshots that a revert has taken of these disks.
  public static List<DeletedSnapshot> recoverable(Varve varve, List<String> disks, Undo undo) {
    List<DeletedSnapshot> kept = new ArrayList<>();
    for (String disk : undo.isNew() ? disks : List.<String>of()) {
      DiskAddress address = DiskAddress.parseDisk(disk);
      for (SnapshotView view : varve.snapshots().list(address)) {
        if (view.name().equals(undo.snapshot())) {
          Instant until =
              varve
                  .schedules()
                  .remarks(address)
                  .getOrDefault(view.id(), SnapshotRemark.NONE)
                  .expires();
          if (until != null) {
            kept.add(
                new DeletedSnapshot(
                    disk, view.name(), view.created(), until, view.space().allocatedBytes()));
          }
        }
      }
    }
    return kept;
  }
}
