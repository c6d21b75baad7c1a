// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.RefusedException;
import io.varve.engine.Snapshots;
import io.varve.engine.Vms;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.model.CollectOutcome;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.SnapshotKind;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;

/// Deletes the states that reverts have kept as compute snapshots. Unlike storage snapshots, they
/// go through the VM, because libvirt deletes one only from all images of a running domain.
public record ComputeUndoSnapshots(Context context, Snapshots snapshots, Vms vms) {
  CollectOutcome deleteAll(PoolDirectory poolDir) throws IOException {
    long freed = 0;
    List<String> notes = new ArrayList<>();
    for (DiskRow disk : context.read(tx -> tx.disksOfPool(poolDir.row().id()))) {
      for (SnapshotRow row : of(disk)) {
        DiskAddress address = DiskAddress.disk(poolDir.row().name(), disk.name()).at(row.name());
        try {
          freed += delete(disk, address, row).stream().mapToLong(DeleteOutcome::freedBytes).sum();
          notes.add("deleted %s, which was kept for undoing a revert".formatted(address));
        } catch (RefusedException | BusyException e) {
          notes.add("%s stays: %s".formatted(address, e.reason()));
        }
      }
    }
    return new CollectOutcome(0, freed, 0, 0, notes);
  }

  private List<SnapshotRow> of(DiskRow disk) {
    return context.read(tx ->
        tx.snapshots(disk.id()).stream()
            .filter(row -> row.kind() == SnapshotKind.COMPUTE)
            .filter(row -> RemarkRow.isFrom(tx, disk.pool(), row, RemarkRow.Origin.REVERT))
            .toList());
  }

  private Collection<DeleteOutcome> delete(DiskRow disk, DiskAddress address, SnapshotRow row)
      throws IOException {
    for (String vm : new VmMembership(context).vmsOf(disk.id())) {
      if (new VmCatalog(context).findListed(vm).isPresent()
          && vms.show(vm).snapshots().stream()
              .anyMatch(each -> each.ids().containsValue(row.id()))) {
        return vms.delete(vm, row.name(), null).values();
      }
    }
    return List.of(snapshots.delete(address));
  }
}
