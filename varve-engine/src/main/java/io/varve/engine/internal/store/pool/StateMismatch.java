// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageException;
import io.varve.image.Layer;
import io.varve.image.chain.Chain;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;

/// Detects a file that contains a different state than its row records. A pool and its copy share
/// the id of an active layer, and each may freeze that layer at a different time. A delete that
/// relies on the metadata of one must not destroy the state of the other.
public final class StateMismatch {
  private StateMismatch() {}

  /// Returns true if the row is of a frozen layer, and the header is active or of another snapshot.
  public static boolean is(LayerRow row, VarveIdentity header) {
    if (row.role() == NodeRole.ACTIVE || !header.layerId().equals(row.id())) {
      return false;
    }
    return switch (header.role()) {
      case ACTIVE -> true;
      case SNAPSHOT -> header.frozenEpochMillis() != row.frozenMillis();
      case RETIRED, DELETED -> false;
    };
  }

  /// Like [#is], and reads the header from the row's file.
  public static boolean isIn(PoolDirectory poolDir, LayerRow row) throws IOException {
    return header(poolDir, row).filter(header -> is(row, header)).isPresent();
  }

  private static Optional<VarveIdentity> header(PoolDirectory poolDir, LayerRow row)
      throws IOException {
    try {
      return LayerFiles.identity(poolDir.file(row));
    } catch (NoSuchFileException | ImageException _) {
      // A missing or damaged file contains no state.
      return Optional.empty();
    }
  }

  /// Refuses a row whose file contains a different state.
  public static void requireNone(PoolDirectory poolDir, LayerRow row) throws IOException {
    if (isIn(poolDir, row)) {
      throw refusal(poolDir, row);
    }
  }

  private static DamagedException refusal(PoolDirectory poolDir, LayerRow row) {
    return new DamagedException(
        ProblemCode.FOREIGN_FILE,
        why(poolDir.file(row)),
        "First rebuild the metadata from the files: varve pool rescan "
            + poolDir.row().name()
            + ".");
  }

  /// Refuses to use a listed snapshot whose file has a different state, or is retired and may have
  /// lost data since.
  public static void requireSnapshot(PoolDirectory poolDir, LayerRow row, VarveIdentity header) {
    if (isSnapshot(row) && (is(row, header) || header.role() == VarveIdentity.Role.RETIRED)) {
      throw refusal(poolDir, row);
    }
  }

  /// Like [#requireSnapshot(PoolDirectory, LayerRow, VarveIdentity)], and reads the header.
  public static void requireSnapshot(PoolDirectory poolDir, LayerRow row) throws IOException {
    if (isSnapshot(row)) {
      header(poolDir, row).ifPresent(header -> requireSnapshot(poolDir, row, header));
    }
  }

  private static boolean isSnapshot(LayerRow row) {
    return row.role() == NodeRole.SNAPSHOT || row.role() == NodeRole.DELETED;
  }

  /// Refuses a chain with a backing file that was restored from before it was frozen.
  public static void requireFrozenBacking(Context context, PoolDirectory poolDir, Chain chain)
      throws IOException {
    List<Layer> layers = chain.layers();
    for (Layer each : layers.subList(1, layers.size())) {
      VarveIdentity own = each instanceof Qcow2Layer layer ? layer.identity().orElse(null) : null;
      if (own != null
          && own.role() == VarveIdentity.Role.ACTIVE
          && context.read(tx -> tx.layer(own.layerId())).filter(row -> is(row, own)).isPresent()) {
        throw new DamagedException(
            ProblemCode.MIXED_FILES,
            each.name()
                + " is a copy from before it became a backing file, and may lack later writes",
            RefusedLayers.cure(poolDir));
      }
    }
  }

  static String why(Path file) {
    return file + " contains a different snapshot or disk than the metadata lists";
  }
}
