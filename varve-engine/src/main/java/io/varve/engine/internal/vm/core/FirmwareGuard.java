// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.FirmwareStore;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;

/// Keeps a VM snapshot from succeeding without the VM's UEFI variables or TPM state.
record FirmwareGuard(Context context, VmConnector connector, String vm) {
  interface Snapshot {
    VmSnapshotOutcome take() throws IOException;
  }

  /// A schedule or a replication still protects the disks of a running VM, and reports the failure
  /// itself.
  VmSnapshotOutcome around(
      Machine machine, VmSnapshotSpec spec, PendingRemark remark, Snapshot snapshot)
      throws IOException {
    if (remark.isUnattended()) {
      requireNothingLost(machine);
      return snapshot.take();
    }
    VmFirmware firmware = VmFirmware.of(connector, vm);
    Optional<RefusedException> refusal =
        firmware.refusal(
            "To save the disks alone: varve vm snapshot %s@NAME --force.".formatted(vm));
    if (refusal.isPresent() && !spec.force()) {
      throw refusal.get();
    }
    VmSnapshotOutcome outcome = snapshot.take();
    if (firmware.lackedBy(List.of()).isEmpty()) {
      return outcome;
    }
    Optional<SavedVmState> state = new VmStates(context).of(outcome.disks().getFirst().id());
    Optional<RefusedException> incomplete =
        firmware.incomplete(outcome.name(), state.isPresent() ? state.get().files() : List.of());
    if (incomplete.isPresent()) {
      if (!spec.force()) {
        outcome.troubles().forEach(context.config().progress()::warning);
        throw incomplete.get();
      }
      context.config().progress().warning(incomplete.get().reason());
    }
    return outcome;
  }

  /// Retention would replace the last copies of a lost definition or firmware with a snapshot that
  /// lacks them. The disks of a VM that is off can wait.
  private void requireNothingLost(Machine machine) throws IOException {
    if (machine.runs() || !connector.catalog().require(vm).hasDefinition()) {
      return;
    }
    List<FirmwareStore.Kind> lost =
        VmFirmware.deleted(connector, vm).stream().map(VmFirmware.Missing::kind).toList();
    if (machine.defined() && lost.isEmpty()) {
      return;
    }
    Set<UUID> disks = machine.disks().stream().map(MachineDisk::id).collect(Collectors.toSet());
    for (SavedVmState state : new VmStates(context).all()) {
      if (state.record().disks().stream().noneMatch(each -> disks.contains(each.disk()))) {
        continue;
      }
      if (!machine.defined() && state.bootDefinition() != null) {
        throw lost("domain");
      }
      for (FirmwareStore.Kind kind : lost) {
        if (state.files().stream().map(VmFile::name).anyMatch(kind::includes)) {
          throw lost(kind.label());
        }
      }
    }
  }

  private RefusedException lost(String what) {
    return new RefusedException(
        ProblemCode.VM_REFUSED,
        "VM '%s' has lost its %s, and an incomplete snapshot would displace the complete ones"
            .formatted(vm, what),
        "Recover that from the newest snapshot: varve vm define " + vm);
  }
}
