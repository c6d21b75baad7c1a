// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.recovery.Restores;
import java.io.IOException;
import java.util.List;
import java.util.UUID;

/// Makes a restored VM the successor of its original, or under another name a copy of it.
record RestoredIdentity(Context context, Restores.Spec spec, ReplicaVm original) {
  private boolean isCopy() {
    return !spec.name().equals(spec.vm());
  }

  /// Call it once the disks have the restored state. Idempotent.
  void recordGeneration(List<Restores.Disk> disks) {
    for (Restores.Disk disk : disks) {
      DiskRow row = new Resolver(context).disk(disk.address(spec)).disk();
      GenerationRow.raise(context, row, isCopy() ? 0 : original.generation() + 1, isCopy());
    }
  }

  /// Call it before the VM is registered. Idempotent.
  void reserveId() throws IOException {
    UUID id = original.id();
    if (id == null || isCopy()) {
      return;
    }
    new RemovedVms(context).passTo(spec.name(), id);
    if (!new VmCatalog(context).reserveId(spec.name(), id)) {
      context
          .config()
          .progress()
          .warning(
              "this host still has a record of the original VM, so the restored one gets another"
                  + " id");
    }
  }
}
