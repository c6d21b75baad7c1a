// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.MachineDisk;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.vm.VmDisk;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;

/// Applies [VmSnapshotSpec#coveringAllExcept] to a VM.
final class SnapshotScope {
  private SnapshotScope() {}

  /// The devices that a request can exclude.
  static List<String> devices(Machine machine) {
    return Stream.concat(
            machine.devices().stream().map(VmDisk::device),
            machine.unmanaged().stream().map(ExcludedDisk::device))
        .distinct()
        .toList();
  }

  /// Returns the VM without the disks in pools that the snapshot leaves out.
  static Machine select(Machine machine, Set<String> except) {
    List<MachineDisk> omitted =
        machine.disks().stream()
            .filter(disk -> except.contains(disk.device()) || machine.isLeftOut(disk.device()))
            .toList();
    if (omitted.size() == machine.disks().size()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "all disks of VM '%s' are excluded, or marked snapshot='no'".formatted(machine.name()),
          "Exclude fewer disks, or remove a mark with virsh edit.");
    }
    return omitted.isEmpty()
        ? machine
        : machine.restrictedTo(
            machine.disks().stream()
                .filter(disk -> !omitted.contains(disk))
                .map(MachineDisk::found)
                .distinct()
                .toList(),
            omitted.stream()
                .map(disk ->
                    new ExcludedDisk(
                        disk.device(),
                        disk.found().address()
                            + (except.contains(disk.device())
                                ? ", excluded"
                                : ", marked snapshot='no'"),
                        true))
                .toList());
  }
}
