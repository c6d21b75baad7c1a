// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.DamagedException;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.image.ImageException;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Updates the identities in the headers of several layers, and keeps the family's chain index and
/// the [FileStamps] valid: each is checked once before the updates, and written once after them.
final class HeaderUpdate {
  private final ChainIndexes indexes;
  private final FileStamps stamps;
  private final PoolDirectory poolDir;
  private final UUID family;
  private final List<UUID> layers;
  private final boolean mayBeInUse;
  private final List<UUID> changed = new ArrayList<>();
  private int inUse;
  private ChainIndexes.@Nullable Change change;
  private FileStamps.@Nullable Change stamped;

  /// @param mayBeInUse skip layers that another process has open, and damaged or missing ones
  HeaderUpdate(
      Context context, PoolDirectory poolDir, UUID family, List<UUID> layers, boolean mayBeInUse) {
    this.indexes = new ChainIndexes(context);
    this.stamps = new FileStamps(context, poolDir);
    this.poolDir = poolDir;
    this.family = family;
    this.layers = layers;
    this.mayBeInUse = mayBeInUse;
  }

  void begin() throws IOException {
    stamped = stamps.before(layers);
    change = indexes.before(poolDir, family, layers);
  }

  void to(UUID layer, UnaryOperator<VarveIdentity> label) throws IOException {
    try {
      LayerFiles.relabel(file(layer), layer, label);
      changed.add(layer);
    } catch (ImageInUseException | NoSuchFileException e) {
      if (!mayBeInUse) {
        throw e;
      }
      inUse++;
    } catch (ImageException e) {
      // The repair writes a new header from the rows, and would wait for this operation.
      if (!mayBeInUse || !(Problems.of(e) instanceof DamagedException)) {
        throw e;
      }
      inUse++;
    }
  }

  /// Reverts an update, unless the layer is missing.
  void back(UUID layer, UnaryOperator<VarveIdentity> label) throws IOException {
    if (DeletePrecondition.isLayer(file(layer), layer)) {
      to(layer, label);
    }
  }

  void end() {
    if (change != null) {
      change.touched(changed);
    }
    if (stamped != null) {
      stamped.renew();
    }
  }

  /// The number of layers that were skipped.
  int inUse() {
    return inUse;
  }

  private Path file(UUID layer) {
    return poolDir.file(PoolDirectory.fileName(layer));
  }
}
