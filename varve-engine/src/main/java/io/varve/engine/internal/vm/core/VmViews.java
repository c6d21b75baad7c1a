// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.HostView;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.ServedGuests;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmRedaction;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import io.varve.engine.vm.VmDisk;
import io.varve.engine.vm.VmGoneException;
import io.varve.image.storage.ImageUse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// Builds the views of VMs, including unreachable ones.
public record VmViews(
    Context context, VmConnector connector, VmDisks disks, VmSnapshots snapshots) {

  private enum Mode {
    /// Uses the host view.
    LIST,
    SHOW,
    /// Writes nothing.
    PREVIEW
  }

  VmView view(RegisteredVm known) throws IOException {
    return VmRedaction.redact(context, view(known, snapshots.byMember(), Mode.SHOW));
  }

  /// Like [#view], but does not update the VM's recorded address and disks.
  VmView inspect(RegisteredVm known) throws IOException {
    return VmRedaction.redact(context, view(known, snapshots.byMember(), Mode.PREVIEW));
  }

  List<VmView> views(List<RegisteredVm> entries) throws IOException {
    Map<UUID, SavedVmState> states = entries.isEmpty() ? Map.of() : snapshots.byMember();
    List<VmView> views = new ArrayList<>();
    for (RegisteredVm entry : entries) {
      views.add(VmRedaction.redact(context, view(entry, states, Mode.LIST)));
    }
    return views;
  }

  private VmView view(RegisteredVm known, Map<UUID, SavedVmState> states, Mode mode)
      throws IOException {
    String name = known.name();
    try {
      RegisteredVm entry = connector.catalog().require(name);
      HostView.Observation seen = mode == Mode.LIST ? connector.view().cached(entry) : null;
      Machine machine = seen == null ? null : disks.read(entry, seen.description());
      // Only a new observation may change the record.
      if (seen == null || machine == null || !isRecorded(entry, machine)) {
        seen = connector.view().read(entry);
        if (mode != Mode.PREVIEW) {
          connector.identify(entry, seen.description().identity());
          entry = connector.catalog().require(name);
        }
        machine = disks.read(entry, seen.description());
        if (mode != Mode.PREVIEW
            && entry.hasDefinition()
            && !entry.isServed()
            && !entry.isMirrored()
            && !lacksRecordedDisk(entry, machine)) {
          disks.recordDisks(machine);
        }
      }
      machine = machine.including(disks.drifts(machine));
      boolean throughServer = !entry.address().equals(entry.guestAddress());
      String problem = EngineCall.unfinished(name);
      String cure = EngineCall.cure(name);
      if (problem == null && !machine.exports().isEmpty() && seen.lacksSharedMemory()) {
        problem = "it has a vhost-user disk but no shared memory, so its guest hangs on that disk";
        cure = "Start it with the memory options that 'varve attach DISK --vhost' prints.";
      }
      return new VmView(
          name,
          entry.address(),
          machine.saved() == null ? VmStatus.valueOf(machine.state().name()) : VmStatus.SAVED,
          throughServer && machine.runs() ? "varve serve" : seen.program(),
          devices(machine),
          snapshots.of(name, machine.found(), states),
          problem,
          cure,
          machine.unmanaged());
    } catch (IOException | RuntimeException e) {
      return unreachable(
          connector.catalog().find(name).orElse(known),
          Problems.of(e),
          e instanceof VmGoneException,
          states);
    }
  }

  /// A disk that has left the definition stays recorded until the next operation on the VM, so that
  /// the definition can be pointed at it again.
  private boolean lacksRecordedDisk(RegisteredVm entry, Machine machine) throws IOException {
    return !machine.runs()
        && disks.recordedDisks(entry).stream().anyMatch(disk -> machine.disk(disk).isEmpty());
  }

  private static boolean isRecorded(RegisteredVm entry, Machine machine) {
    return entry.guestAddress().equals(machine.guestAddress())
        && entry
            .recordedDisks()
            .equals(
                machine.found().stream()
                    .map(disk -> new RecordedDisk(disk.address(), disk.disk().id()))
                    .toList());
  }

  private static List<VmDiskView> devices(Machine machine) {
    return machine.devices().stream().map(device -> view(machine, device)).toList();
  }

  private static VmDiskView view(Machine machine, VmDisk device) {
    String disk = machine.disk(device.device()).map(each -> each.found().address()).orElse(null);
    return new VmDiskView(device.device(), device.file(), disk);
  }

  /// @param gone nothing listens at its address: it is off, unless a program has one of its disks
  private VmView unreachable(
      RegisteredVm entry, VarveException problem, boolean gone, Map<UUID, SavedVmState> states)
      throws IOException {
    List<ResolvedDisk> last = disks.recordedDisks(entry);
    List<VmDiskView> views = new ArrayList<>();
    VarveException unavailable = connector.catalog().unavailable(entry.name());
    boolean off = gone && !last.isEmpty() && unavailable == null;
    for (ResolvedDisk disk : last) {
      Path file = disk.poolDir().file(Layers.active(context, disk.disk()));
      views.add(new VmDiskView("", file, disk.address()));
      off &= Files.exists(file) && !ImageUse.of(file).written();
    }
    if (off) {
      return new VmView(
          entry.name(),
          entry.address(),
          VmStatus.valueOf(ServedGuests.stateBehind(entry).name()),
          null,
          views,
          snapshots.of(entry.name(), last, states),
          EngineCall.unfinished(entry.name()),
          EngineCall.cure(entry.name()));
    }
    VarveException why = gone && unavailable != null ? unavailable : problem;
    return new VmView(
        entry.name(),
        entry.address(),
        VmStatus.UNREACHABLE,
        null,
        views,
        snapshots.of(entry.name(), last, states),
        why.reason(),
        why.cure().isEmpty() ? null : why.cure());
  }
}
