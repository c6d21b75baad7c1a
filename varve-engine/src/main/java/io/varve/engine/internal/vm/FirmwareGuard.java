// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.RefusedException;
import io.varve.engine.internal.lifecycle.PendingRemark;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.machine.VmFirmware;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.state.SavedVmState;
import io.varve.engine.internal.state.VmStates;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import java.io.IOException;
import java.util.List;
import java.util.Optional;

/// Keeps a VM snapshot from succeeding without the VM's UEFI variables or TPM state.
record FirmwareGuard(Context context, VmConnector connector, String vm) {
  interface Snapshot {
    VmSnapshotOutcome take() throws IOException;
  }

  /// A schedule or a replication still protects the disks, and reports the failure itself.
  VmSnapshotOutcome around(VmSnapshotSpec spec, PendingRemark remark, Snapshot snapshot)
      throws IOException {
    if (remark.isUnattended()) {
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
}
