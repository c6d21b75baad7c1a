// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.guard;

import io.varve.engine.BusyException;
import io.varve.engine.internal.access.drift.Drift;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.vm.VmDescription;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmException;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/// Refuses operations on a disk whose VM has other data than the disk.
public record DriftGuard(Context context, VmConnector connector) {

  /// Call it before a snapshot, under the disks' locks.
  public void requireNone(Machine machine) throws IOException {
    RegisteredVm vm = connector.catalog().require(machine.name());
    if (vm.hasDefinition()) {
      List<VmDisk> files =
          machine.devices().stream()
              .filter(each ->
                  machine.exports().stream()
                      .noneMatch(export -> export.device().equals(each.device())))
              .toList();
      if (machine.defined() && !files.isEmpty()) {
        try (VmSession session = connector.hypervisor(vm)) {
          new StrandedFiles(context).requireNone(session, vm, files);
        }
      }
      for (Drift drift : vm.drifts(context).all(files, machine.state())) {
        // The VM may have stopped or changed its layer since it was read.
        if (hasOtherData(drift)) {
          requireNone(drift.disk());
        }
      }
    }
  }

  public void requireNone(ResolvedDisk disk) throws IOException {
    require(disk, DriftGuard::hasOtherData);
  }

  /// Call it before the contents of a disk change, which would corrupt an overlay.
  public void requireNoOverlay(ResolvedDisk disk) throws IOException {
    require(disk, drift -> drift.kind() == Drift.Kind.OVERLAY);
  }

  /// Why the disk is not the current state of its VM, according to the host view.
  public Optional<BusyException> find(ResolvedDisk disk) throws IOException {
    return find(disk, DriftGuard::hasOtherData, false);
  }

  private static boolean hasOtherData(Drift drift) {
    return drift.kind() != Drift.Kind.INTERNAL && drift.kind() != Drift.Kind.OUTDATED;
  }

  private void require(ResolvedDisk disk, Predicate<Drift> refused) throws IOException {
    Optional<BusyException> refusal = find(disk, refused, true);
    if (refusal.isPresent()) {
      throw refusal.get();
    }
  }

  private Optional<BusyException> find(ResolvedDisk disk, Predicate<Drift> refused, boolean reread)
      throws IOException {
    for (RegisteredVm vm : connector.catalog().having(List.of(disk.disk().id()))) {
      if (!disk.poolDir().virtual() || !vm.hasDefinition() || vm.isServed()) {
        continue;
      }
      try {
        VmDescription seen =
            (reread ? connector.view().read(vm) : connector.view().of(vm)).description();
        for (Drift drift : vm.drifts(context).all(seen.disks(), seen.state())) {
          if (drift.disk().disk().id().equals(disk.disk().id()) && refused.test(drift)) {
            return Optional.of(drift.refusal(vm.name()));
          }
        }
      } catch (VmException _) {
        // Definitions refuses the changes to the disks of an unreachable VM.
      }
    }
    return Optional.empty();
  }
}
