// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import io.varve.engine.DiskAddress;
import io.varve.engine.RefusedException;
import io.varve.engine.Snapshots;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmFirmware;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.mirror.MirrorSources;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import java.io.IOException;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// Finds VMs that need a new snapshot although their disks are unchanged.
public record DefinitionEdits(Context context, VmConnector connector, Snapshots snapshots) {
  /// True if a VM's definition, UEFI variables or TPM state differ from those in the current
  /// snapshot of one of its disks. A snapshot of the disk alone is not compared. Also true if its
  /// mirrors may be outdated.
  public boolean isEdited(String vm, ResolvedDisk disk) {
    return Problems.guard(() -> {
      RegisteredVm entry = connector.catalog().find(vm).orElse(null);
      if (entry != null
          && entry.isMirrored()
          && new MirrorSources(context, connector).needsPull(entry)) {
        return true;
      }
      SavedVmState state = entry == null ? null : state(current(disk));
      if (entry == null || state == null) {
        return false;
      }
      String saved = entry.hasDefinition() ? state.bootDefinition() : null;
      if (saved != null
          && state.record().vm().equals(vm)
          && connector
              .view()
              .survey(entry)
              .filter(seen -> seen.isUnedited().test(saved))
              .isPresent()) {
        return VmFirmware.observed(connector, vm).differsFrom(state.files());
      }
      try (VmSession session = connector.hypervisor(entry)) {
        return (saved != null
                && (!state.record().vm().equals(vm) || session.vm().isEditedSince(saved)))
            || VmFirmware.of(connector.catalog(), vm, session.vm()).differsFrom(state.files());
      } catch (VmGoneException _) {
        return VmFirmware.recorded(connector.catalog(), vm).differsFrom(state.files());
      } catch (VmException e) {
        // A new snapshot could not save the definition either.
        context.warn("the definition of VM '%s' was not checked for edits".formatted(vm), e);
        return false;
      }
    });
  }

  /// Why the current snapshot of a disk lacks UEFI variables or TPM state of its VM, if it does.
  public Optional<RefusedException> incomplete(String vm, ResolvedDisk disk) {
    return incomplete(vm, current(disk));
  }

  /// The same for any snapshot.
  public Optional<RefusedException> incomplete(String vm, @Nullable SnapshotView snapshot) {
    return Problems.guard(() -> {
      SavedVmState state = state(snapshot);
      if (snapshot == null || state == null || connector.catalog().find(vm).isEmpty()) {
        return Optional.empty();
      }
      try {
        return VmFirmware.observed(connector, vm).incomplete(snapshot.name(), state.files());
      } catch (VmException e) {
        context.warn("the firmware state of VM '%s' was not checked".formatted(vm), e);
        return Optional.empty();
      }
    });
  }

  private @Nullable SnapshotView current(ResolvedDisk disk) {
    return snapshots.list(DiskAddress.parseDisk(disk.address())).stream()
        .filter(SnapshotView::current)
        .reduce((_, last) -> last)
        .orElse(null);
  }

  private @Nullable SavedVmState state(@Nullable SnapshotView snapshot) throws IOException {
    return snapshot == null
        ? null
        : new VmStates(context).of(snapshot.id()).filter(SavedVmState::isOfWholeVm).orElse(null);
  }
}
