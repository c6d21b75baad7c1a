// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Deletes an unreferenced layer. Recovery rolls forward, unless the operation failed before the
/// unlink or the file is no longer safe to delete.
public final class RemoveLayer extends StepListOperation<RemoveLayer.Removed> {
  /// @param snapshot the snapshot to delete with the layer
  record Removed(UUID layer, @Nullable UUID snapshot) {}

  public RemoveLayer(Context context, Journal journal) {
    super("layer-delete", Removed.class, context, journal);
  }

  /// Deletes the layer under the family's lock, and returns the bytes freed.
  ///
  /// @param snapshot the snapshot to delete with it, or null
  /// @throws io.varve.image.ImageInUseException before any change, if a process has it open
  long remove(PoolDirectory poolDir, LayerRow layer, @Nullable UUID snapshot) throws IOException {
    return run(poolDir, layer.family(), new Removed(layer.id(), snapshot)).freed();
  }

  @Override
  protected void list(Steps steps, Removed it) {
    Path file = steps.file(it.layer);
    steps
        .commitPoint(
            () -> !Files.exists(file) || steps.crashed() && steps.mayDelete(it.layer, false))
        .unlink("unlink", file, it.layer, false)
        .onRollback(
            null,
            () -> {
              if (steps.exists(it.layer)) {
                LayerFiles.freeze(file);
              }
            })
        .commit(tx -> {
          if (it.snapshot != null) {
            tx.deleteSnapshot(it.snapshot);
          }
          tx.deleteLayer(it.layer);
        })
        .lost(List.of(it.layer));
  }
}
