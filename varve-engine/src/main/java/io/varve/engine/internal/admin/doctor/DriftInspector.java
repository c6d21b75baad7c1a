// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.BusyException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.drift.FormerFiles;
import io.varve.engine.internal.access.guard.StrandedFiles;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.OwnFiles;
import io.varve.engine.internal.vm.intake.IntakeSurvey;
import io.varve.engine.view.Inspection.VmFault;
import io.varve.engine.view.Inspection.VmFault.Kind;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDescription.Survey;
import io.varve.engine.vm.VmLink.StoragePool;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;

/// Reports what other programs have done to a VM's disks.
record DriftInspector(Context context, VmConnector connector, RegisteredVm vm) {
  /// At most one fault, because one intake covers all devices.
  List<VmFault> inspect(Survey observed) throws IOException {
    VmDescription seen = observed.description();
    List<Drift> drifts = IntakeSurvey.drifts(context, vm, seen);
    if (seen.defined()
        && !seen.disks().isEmpty()
        && new StrandedFiles(context).mayExist(vm, observed)) {
      try (VmSession session = connector.hypervisor(vm)) {
        Optional<BusyException> stranded =
            new StrandedFiles(context).find(session, vm, seen.disks());
        if (stranded.isPresent()) {
          return fault(Kind.CHAIN_CHANGED, stranded.get().reason(), stranded.get().cure(), "");
        }
      }
    }
    if (drifts.isEmpty()) {
      return List.of();
    }
    for (Drift drift : drifts) {
      Path file = drift.device().file();
      if (drift.kind() == Drift.Kind.UNLINKED) {
        return fault(Kind.CHAIN_CHANGED, drift.problem(), drift.cure(vm.name()), "");
      }
      if (drift.kind() == Drift.Kind.REWRITTEN) {
        return fault(Kind.CHAIN_CHANGED, drift.problem(), "", "");
      }
      if (drift.kind() == Drift.Kind.DISPLACED) {
        return new OwnFiles(context).layer(file) != null
            ? fault(
                Kind.CHAIN_CHANGED,
                "%s has a frozen layer of %s as its top file, and may have written to it"
                    .formatted(drift.device().device(), drift.disk().address()),
                "",
                file.toString())
            : fault(
                Kind.DISPLACED,
                drift.problem(),
                "",
                FormerFiles.contains(context, drift.disk().disk(), file) ? VmFault.FORMER : "");
      }
    }
    try (VmSession session = connector.hypervisor(vm)) {
      IntakeSurvey survey =
          new IntakeSurvey(context, seen, Objects.requireNonNull(session.vm().storage()), drifts);
      List<String> names = survey.recordedSnapshots();
      Optional<Drift> overlay = drifts.stream().filter(Drift::isDiverted).findFirst();
      if (overlay.isPresent() && (names.isEmpty() || survey.user().isPresent())) {
        return fault(Kind.FOREIGN_OVERLAY, overlay.get().problem(), "", "");
      }
      return names.isEmpty()
          ? List.of()
          : fault(
              Kind.FOREIGN_SNAPSHOT,
              "Varve cannot take snapshots of it while libvirt has its own: "
                  + String.join(", ", names),
              "",
              String.join(", ", survey.losses()));
    }
  }

  /// Of the VM's hypervisor.
  List<VmFault> storagePools() throws IOException {
    List<VmFault> faults = new ArrayList<>();
    for (StoragePool storage : VmConnector.storagePools(vm.guestAddress())) {
      for (PoolRow pool : context.read(CatalogTx::pools)) {
        PoolDirectory poolDir = new PoolDirectory(pool);
        if (poolDir.virtual() && storage.directory().startsWith(poolDir.root())) {
          faults.addAll(
              fault(
                  Kind.STORAGE_POOL,
                  "libvirt's storage pool '%s' is in its directory, so virt-manager and virsh offer to delete its files"
                      .formatted(storage.name()),
                  storage.removal(),
                  pool.name()));
        }
      }
    }
    return faults;
  }

  private List<VmFault> fault(Kind kind, String problem, String cure, String target) {
    return List.of(new VmFault(vm.name(), kind, StoredValues.printable(problem), cure, target));
  }
}
