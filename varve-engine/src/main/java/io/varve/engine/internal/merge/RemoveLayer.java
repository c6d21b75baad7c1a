// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.merge;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.journal.StepListOperation;
import io.varve.engine.internal.journal.Steps;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolSite;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Deletes a layer that nobody reads. Recovery goes on, unless the operation failed with the file
/// still there, or the file is not the one any more that was to go.
public final class RemoveLayer extends StepListOperation<RemoveLayer.Removed> {
  /// @param snapshot whose name goes with it
  record Removed(UUID layer, @Nullable UUID snapshot) {}

  public RemoveLayer(Context context, Journal journal) {
    super("layer-delete", Removed.class, context, journal);
  }

  /// Deletes it, under the family's lock. Returns the bytes that the store gets back.
  ///
  /// @param snapshot the name that goes with it, or null
  /// @throws io.varve.image.ImageInUseException if a program has it open; nothing has changed then
  long remove(PoolSite site, LayerRow layer, @Nullable UUID snapshot) throws IOException {
    return run(site, layer.family(), new Removed(layer.id(), snapshot)).freed();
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
