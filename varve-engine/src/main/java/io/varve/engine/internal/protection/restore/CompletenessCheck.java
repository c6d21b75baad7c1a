// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.FirmwareCoverage;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.recovery.Restores;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmFactory;
import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Refuses a restore that would lack a disk which the user has not excluded, or the VM's UEFI
/// variables or TPM state.
///
/// @param machine null if only the disks are restored
record CompletenessCheck(
    Context context,
    ReplicaReader reader,
    ReplicaInventory inventory,
    Restores.Spec spec,
    RestorePoint point,
    @Nullable StoredMachine machine,
    RestoreTarget target) {
  void run() throws IOException {
    ReplicaState state = point.state();
    if (state == null) {
      point.disks().forEach(this::requireFinishedTransfer);
      return;
    }
    List<String> present = state.disks().stream().map(ReplicaState.Member::device).toList();
    List<String> expected = new ArrayList<>(state.missingDisks());
    // A domain that stays keeps the disks that its snapshots leave out.
    if (!present.contains("") && target.definesDomain() && !target.suppliesOtherDisks()) {
      expected.addAll(definedDisks());
    }
    List<String> lacking = new DiskCoverage(present, expected).lacking(spec.exclude());
    if (!lacking.isEmpty()) {
      throw new RefusedException(
          ProblemCode.DISK_NOT_FOUND,
          "the copy of %s@%s lacks these disks: %s"
              .formatted(spec.vm(), point.name(), String.join(", ", lacking)),
          (spec.replace() && !spec.trusted() && state.missingDisks().isEmpty()
                  ? "--trust-definition keeps those that are still on this host. "
                  : "")
              + "Name another snapshot, or restore the VM without them: add "
              + DiskCoverage.options(lacking));
    }
    if (machine != null && !spec.allowDamage()) {
      requireFirmware(machine, state);
    }
  }

  private void requireFirmware(StoredMachine machine, ReplicaState state) throws IOException {
    Optional<String> lacking =
        FirmwareCoverage.lacking(
            RestoredDomain.summarize(spec, machine.definition()),
            state.reached(),
            machine.files().stream().map(VmFile::name).toList());
    if (lacking.isPresent()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "%s@%s was saved without its %s, so the guest may not boot"
              .formatted(spec.vm(), point.name(), lacking.get()),
          "Name another snapshot, or add --allow-damage to start from the defaults.");
    }
  }

  /// A replica learns of its VM and of that VM's other disks at the end of a transfer.
  private void requireFinishedTransfer(Restores.Disk disk) {
    ReplicaDisk own = inventory.disk(disk.replica()).orElseThrow();
    boolean unfinished =
        own.current() == null
            || (own.vm() != null
                && inventory.disks().stream()
                    .anyMatch(other ->
                        other.current() == null && other.snapshotNamed(point.name()).isPresent()));
    if (unfinished && spec.snapshot() == null) {
      throw new RefusedException(
          ProblemCode.DISK_NOT_FOUND,
          "the first transfer of '%s' never finished, so the replica may lack other disks of its VM"
              .formatted(disk.replica()),
          "To restore this disk alone, name its snapshot: %s/%s@%s"
              .formatted(spec.source(), disk.replica(), point.name()));
    }
  }

  /// The writable disks in the definition that must come from the replica.
  private List<String> definedDisks() throws IOException {
    try {
      String definition =
          machine == null
              ? StoredMachine.definition(reader, point.state())
              : machine.effectiveDefinition();
      if (definition == null) {
        return List.of();
      }
      VmFactory.Summary summary = RestoredDomain.summarize(spec, definition);
      // A disk that was outside the pools then may have been adopted since.
      boolean local =
          machine != null && machine.localDefinition() != null && target.coversAllDisks();
      // A copy must not write to the disks of its original.
      boolean keepsOthers =
          local || (spec.trusted() && machine != null && machine.identity() != null);
      return summary.disks().stream()
          .filter(device -> !keepsOthers || !summary.available().contains(device))
          .toList();
    } catch (VmException | DamagedException | RefusedException e) {
      if (machine != null) {
        throw e;
      }
      context.warn("the VM may have had other disks, because its definition cannot be read", e);
      return List.of();
    }
  }
}
