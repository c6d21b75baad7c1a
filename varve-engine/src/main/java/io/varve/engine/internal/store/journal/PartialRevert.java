// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.journal;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.pool.Context;
import java.util.UUID;

/// Reports a disk that recovery leaves out of the revert of its VM, to keep later writes.
public final class PartialRevert {
  private PartialRevert() {}

  public static void warn(Context context, UUID disk) {
    String name = context.read(tx -> tx.disk(disk)).map(DiskRow::name).orElse(disk.toString());
    context
        .config()
        .progress()
        .warning(
            ("disk '%s' was used after a revert of its VM was interrupted, and keeps that state."
                    + " The VM's other disks may have been reverted: repeat the revert")
                .formatted(name));
  }
}
