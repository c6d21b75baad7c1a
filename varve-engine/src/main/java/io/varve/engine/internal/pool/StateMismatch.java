// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.pool;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.model.NodeRole;
import io.varve.image.ImageException;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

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
  public static boolean isIn(PoolSite site, LayerRow row) throws IOException {
    try {
      return LayerFiles.identity(site.file(row)).filter(header -> is(row, header)).isPresent();
    } catch (NoSuchFileException | ImageException _) {
      // A missing or damaged file contains no state.
      return false;
    }
  }

  /// Refuses a row whose file contains a different state.
  public static void requireNone(PoolSite site, LayerRow row) throws IOException {
    if (isIn(site, row)) {
      throw new DamagedException(
          ProblemCode.FOREIGN_FILE,
          why(site.file(row)),
          "First rebuild the metadata from the files: varve pool rescan "
              + site.row().name()
              + ".");
    }
  }

  static String why(Path file) {
    return file + " contains a different snapshot or disk than the metadata lists";
  }
}
