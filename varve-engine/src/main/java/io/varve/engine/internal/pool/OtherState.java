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

/// Finds a file that holds another state than its row means. A pool and its copy share the id of an
/// active layer, and each may freeze that layer at a time of its own. A delete by the books of the
/// one must not take the state of the other.
public final class OtherState {
  private OtherState() {}

  /// True if the row is of a frozen layer, and the header of a disk or of another snapshot.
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

  /// As [#is], by the file of the row.
  public static boolean isIn(PoolSite site, LayerRow row) throws IOException {
    try {
      return LayerFiles.identity(site.file(row)).filter(header -> is(row, header)).isPresent();
    } catch (NoSuchFileException | ImageException _) {
      // A file that is missing or damaged holds no state.
      return false;
    }
  }

  /// Refuses a row whose file holds another state.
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
