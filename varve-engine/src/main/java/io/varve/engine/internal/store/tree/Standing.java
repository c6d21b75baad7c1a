// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.tree;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.pool.StateMismatch;
import io.varve.image.chain.side.ChainLook;
import java.io.IOException;
import java.nio.file.Files;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Checks that every file of a chain exists before a new layer is created on it. A long chain is
/// checked in the background while the caller does its own I/O, so that the time for a snapshot
/// does not grow with the depth.
///
/// Not thread-safe.
public final class Standing {
  private final Context context;
  private final PoolDirectory poolDir;
  private final LayerRow top;
  private final @Nullable ChainLook backingCheck;

  private Standing(Context context, PoolDirectory poolDir, LayerRow top) {
    this.context = context;
    this.poolDir = poolDir;
    this.top = top;
    UUID parent = top.parent();
    this.backingCheck = parent == null ? null : ChainIndexes.look(poolDir, top.family(), parent);
  }

  /// Starts the check.
  ///
  /// @throws DamagedException if a rescan has refused the layer
  public static Standing of(Context context, PoolDirectory poolDir, LayerRow top) {
    RefusedLayers.requireNone(poolDir, top.id());
    return new Standing(context, poolDir, top);
  }

  /// Runs the check and waits for its result. If `top` is a snapshot, its file must still be one.
  public static void require(Context context, PoolDirectory poolDir, LayerRow top)
      throws IOException {
    StateMismatch.requireSnapshot(poolDir, top);
    of(context, poolDir, top).require();
  }

  /// Waits for the result.
  ///
  /// @throws DamagedException if a file is missing
  public void require() {
    if (backingCheck != null && Files.exists(poolDir.file(top)) && backingCheck.stands()) {
      return;
    }
    for (LayerRow layer : context.read(tx -> Layers.chain(tx, top))) {
      if (!Files.exists(poolDir.file(layer))) {
        throw new DamagedException(
            ProblemCode.LAYER_MISSING,
            "the layer file "
                + poolDir.file(layer)
                + " is missing, and the disk cannot be read"
                + " without it",
            "Restore the file. If it is lost, run: varve doctor " + poolDir.row().name() + ".");
      }
    }
  }
}
