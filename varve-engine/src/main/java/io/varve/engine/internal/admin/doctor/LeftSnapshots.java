// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.merge.TakenSnapshot;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.model.DoctorReport;
import java.io.IOException;
import java.util.List;

/// Finds temporary snapshots left by killed commands and jobs. It only reports them.
final class LeftSnapshots {
  private LeftSnapshots() {}

  /// Under the pool's lock.
  static void look(Context context, PoolDirectory poolDir, Findings found) throws IOException {
    for (SnapshotRow row : context.read(tx -> unneeded(tx, poolDir))) {
      DiskRow disk = context.read(tx -> tx.disk(row.disk())).orElse(null);
      if (disk == null) {
        continue;
      }
      String name = poolDir.row().name() + "/" + disk.name() + "@" + row.name();
      RemarkRow remark = context.read(tx -> RemarkRow.of(tx, disk, row.id()));
      if (remark.isFrom(RemarkRow.Origin.READ, row.name())
          && !context.locks().isTaken(poolDir, row.id())) {
        found.report(
            DoctorReport.Kind.LEFT_SNAPSHOT,
            null,
            "a command took snapshot '" + name + "' to read the disk, and did not delete it",
            "A killed export also leaves a hidden file '.NAME.*.new' next to its target. Delete"
                + " that, and the snapshot: varve snapshot delete "
                + name
                + ".");
      } else if (remark.isFrom(RemarkRow.Origin.JOB, row.name())
          && !context.read(tx -> hasJob(tx, row))) {
        found.report(
            DoctorReport.Kind.LEFT_SNAPSHOT,
            null,
            "a job took snapshot '" + name + "' for a merge, and did not delete it",
            "Delete it: varve snapshot delete " + name + ".");
      }
    }
  }

  /// A job that has not ended deletes its snapshot in its next run.
  private static boolean hasJob(CatalogTx tx, SnapshotRow row) {
    return tx.jobs().stream()
        .anyMatch(job -> !job.state().ended() && AutomaticNames.isForJob(row.name(), job.id()));
  }

  private static List<SnapshotRow> unneeded(CatalogTx tx, PoolDirectory poolDir) {
    return tx.layersOfPool(poolDir.row().id()).stream()
        .flatMap(layer -> TakenSnapshot.unneeded(tx, layer.id()).stream())
        .toList();
  }
}
