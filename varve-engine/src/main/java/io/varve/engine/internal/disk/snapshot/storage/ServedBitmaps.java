// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.qcow2.Qcow2Layer;
import java.io.IOException;

/// Unlike QEMU, the server does not carry dirty bitmaps over to a disk's next layer.
final class ServedBitmaps {
  private ServedBitmaps() {}

  static void warnIfLost(Context context, VmConnector connector, ResolvedDisk disk, LayerRow active)
      throws IOException {
    if (connector.writers().serverOf(disk) == null) {
      return;
    }
    try (Qcow2Layer layer = LayerFiles.openToInspect(disk.poolDir().file(active))) {
      if (!layer.bitmaps().list().isEmpty()) {
        context
            .config()
            .progress()
            .warning(
                "a snapshot of the served disk %s invalidates its dirty bitmaps: take a full backup next"
                    .formatted(disk.address()));
      }
    }
  }
}
