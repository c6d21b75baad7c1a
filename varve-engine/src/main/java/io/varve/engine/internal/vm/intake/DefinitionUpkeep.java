// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.guard.StrandedFiles;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.access.open.OldLayer;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.disk.integrity.WrittenSnapshots;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.RefusedLayers;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.vm.DiskReference;
import io.varve.engine.vm.NewLayer;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/// Corrects a stored definition if that cannot lose a write.
record DefinitionUpkeep(Context context, VmConnector connector, RegisteredVm vm) {
  /// Records the files that the guest may have written to. For a frozen layer, the next
  /// verification renews the layer's stamp, which may be the only sign of a block commit.
  void rememberDiversions(VmDescription seen) throws IOException {
    for (Drift drift : vm.drifts(context).ofFiles(seen.disks())) {
      if (drift.isDiverted() && ForeignState.isFrozen(context, drift.device().file())) {
        DiskRow disk = drift.disk().disk();
        context.write(tx -> FormerFiles.add(tx, disk.pool(), disk.id(), drift.device().file()));
        LayerRow layer = new OwnFiles(context).layer(drift.device().file());
        if (layer != null && layer.pool().equals(disk.pool())) {
          new WrittenSnapshots(context, drift.disk().poolDir()).markIfWithoutChecksums(layer);
        }
      } else if (drift.isDiverted()
          && !FormerFiles.contains(context, drift.disk().disk(), drift.device().file())) {
        StrandedFiles.remember(context, drift);
      }
    }
  }

  List<Drift> outdated(VmDescription seen) throws IOException {
    List<Drift> outdated = new ArrayList<>();
    for (Drift drift :
        vm.drifts(context)
            .ofFiles(seen.references().stream().map(DiskReference::disk).distinct().toList())) {
      boolean current =
          seen.state() == VmState.OFF
              ? seen.managedSave() == null
              : seen.disks().stream().anyMatch(each -> each.file().equals(drift.activeFile()));
      if (drift.kind() == Drift.Kind.OUTDATED && current && !vm.isServed() && isSound(drift)) {
        outdated.add(drift);
      }
    }
    return outdated;
  }

  private boolean isSound(Drift drift) throws IOException {
    PoolDirectory poolDir = drift.disk().poolDir();
    return OldLayer.isActive(drift.activeFile())
        && !RefusedLayers.has(poolDir, drift.disk().disk().activeLayer())
        && new KnownDamage(context)
            .all(poolDir).stream().noneMatch(each -> each.file().equals(drift.device().file()));
  }

  /// The caller holds the locks of the VM's disks.
  List<String> correct() throws IOException {
    try (VmSession session = connector.hypervisor(vm.name())) {
      VmDescription seen = session.vm().describe();
      new StrandedFiles(context).requireNone(session, vm, seen.disks());
      List<Drift> outdated = outdated(seen);
      for (Drift drift : outdated) {

        session
            .vm()
            .moved(
                List.of(
                    new NewLayer(
                        drift.device(), drift.activeFile(), drift.disk().disk().activeLayer())));
      }
      return outdated.stream()
          .map(each ->
              "corrected its definition: %s named %s instead of disk %s"
                  .formatted(each.device().device(), each.device().file(), each.disk().address()))
          .toList();
    }
  }
}
