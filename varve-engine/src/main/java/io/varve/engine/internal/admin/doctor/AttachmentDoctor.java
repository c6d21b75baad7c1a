// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.attach.AttachmentErrors;
import io.varve.engine.internal.access.attach.AttachmentRows;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.serve.Attachment;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Reports the attached disks that no server has open. Their guests are waiting, or have exited.

final class AttachmentDoctor {
  private AttachmentDoctor() {}

  static void run(Context context, PoolDirectory poolDir, Findings found) throws IOException {
    AttachmentRows rows = new AttachmentRows(context);
    for (Attachment row : context.read(tx -> rows.all(tx, poolDir.row().id()))) {
      LayerRow active =
          context
              .read(tx -> tx.disk(row.disk()).flatMap(disk -> tx.layer(disk.activeLayer())))
              .orElse(null);
      if (row.isRevoked() || rows.isStale(row) || active == null) {
        continue;
      }
      Path file = poolDir.file(active);
      if (Files.exists(file) && !ImageUse.of(file).written()) {
        found.report(
            DoctorReport.Kind.AWAITS_SERVER,
            file,
            "disk '%s' is %s, but no server has it open"
                .formatted(row.export(), AttachmentErrors.describe(row)),
            "Start varve serve on that host. Or take the disk from its VM: "
                + AttachmentErrors.force(row));
      }
    }
  }
}
