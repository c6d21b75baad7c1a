// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import io.varve.engine.CancelledException;
import io.varve.engine.DamagedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.disk.space.RangeSet;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Waits;
import io.varve.engine.internal.store.tree.Layers;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Stores the checksums and the damage that a transfer finds in a chain. Call it without a lock on
/// the chain's family.
public record ChainChecksums(Context context, PoolDirectory poolDir) {

  /// Gives a snapshot's layer and its backing layers the checksums that they lack. A failure is a
  /// warning, because a full or damaged pool needs its backup most.
  public void complete(UUID top) {
    complete(top, null);
  }

  /// @param known blocks of `top` that need not be read again
  void complete(UUID top, @Nullable BlockChecksums known) {
    try {
      for (LayerRow layer : layers(top, false)) {
        String reason =
            new ChecksumBuilder(context, poolDir)
                .add(
                    layer.id(),
                    null,
                    layer.id().equals(top) ? known : null,
                    _ -> Waits.requireWanted());
        if (reason != null) {
          context
              .config()
              .progress()
              .warning("%s has no checksums yet: %s".formatted(poolDir.file(layer), reason));
          return;
        }
      }
    } catch (CancelledException e) {
      throw e;
    } catch (IOException | VarveException e) {
      context.warn("layer " + top + " has no checksums yet", e);
    }
  }

  /// Records which layers of a chain are damaged in these blocks.
  ///
  /// @param failure gets any further failure as a suppressed one
  DamagedException recordDamage(UUID top, RangeSet blocks, DamagedException failure) {
    try {
      for (LayerRow layer : layers(top, true)) {
        new LayerVerifier(context).verify(poolDir, layer.id(), blocks, _ -> {});
      }
    } catch (IOException | VarveException e) {
      failure.addSuppressed(e);
    }
    return failure;
  }

  /// The layers of a chain with or without checksums, parents first.
  List<LayerRow> layers(UUID top, boolean covered) {
    return context.read(tx ->
        Layers.chain(tx, Layers.require(tx, top)).reversed().stream()
            .filter(layer -> ChecksumRow.of(tx, layer).isPresent() == covered)
            .toList());
  }
}
