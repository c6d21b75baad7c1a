// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.text.Elapsed;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmStatus;
import io.varve.engine.model.VmView;
import java.time.Duration;
import java.util.List;
import java.util.Objects;

/// Tells beforehand that a guest has to stand while its memory is read or written.
final class VmStandstill {
  /// What a store takes in a second, as a rule.
  private static final long BYTES_A_SECOND = 200 << 20;

  private VmStandstill() {}

  /// True if the guest has to stand for that; then it is told.
  static boolean announced(Session session, String vm) {
    long bytes = session.varve().vms().standstillBytes(vm);
    if (bytes > 0) {
      session.note(line(vm, session.size(bytes), bytes));
    }
    return bytes > 0;
  }

  static String line(String vm, String size, long bytes) {
    return "the guest of %s is paused while its memory is copied: at most %s, about %s at 200 MiB/s"
        .formatted(vm, size, Elapsed.human(Duration.ofMillis(bytes * 1000 / BYTES_A_SECOND)));
  }

  /// True if a VM that runs can go on with the memory of a snapshot, without a new start.
  static boolean hasMemory(VmView vm, String snapshot) {
    return vm.snapshots().stream()
        .anyMatch(state -> state.name().equals(snapshot) && VmText.isResumable(vm, state));
  }

  /// True if the disks of a VM keep their snapshots, and its memory, inside their images.
  static boolean isInside(Session session, VmView vm) {
    return vm.disks().stream()
        .map(VmDiskView::disk)
        .filter(Objects::nonNull)
        .map(disk -> session.varve().disks().show(DiskAddress.parseDisk(disk)))
        .anyMatch(disk -> disk.poolKind() == PoolKind.EXTERNAL);
  }

  /// What to do after a VM that is off went back to a snapshot with memory.
  static List<String> hint(VmView vm, String snapshot) {
    boolean runs = vm.status() == VmStatus.RUNNING || vm.status() == VmStatus.PAUSED;
    return runs || !hasMemory(vm, snapshot)
        ? List.of()
        : List.of(
            "  to resume the guest with its memory, start the VM, then run: varve vm revert "
                + vm.name()
                + "@"
                + snapshot);
  }
}
