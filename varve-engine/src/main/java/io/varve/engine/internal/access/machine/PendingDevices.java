// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.machine;

import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.vm.NonFileDisk;
import io.varve.engine.vm.ServedDisk;
import io.varve.engine.vm.VmDescription;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/// The devices without a local file that a running VM gets only at its next start.
public final class PendingDevices {
  private PendingDevices() {}

  /// @param attached the names of the disks that the guest has now, as files or from a server
  public static List<ExcludedDisk> of(VmDescription vm, Set<String> attached) {
    VmDescription.StoredDevices stored = vm.storedDevices();
    List<ExcludedDisk> pending = new ArrayList<>();
    for (ServedDisk disk : stored.served()) {
      if (!attached.contains(disk.device())) {
        pending.add(pending(disk.device(), disk.source(), disk.writable()));
      }
    }
    // Host devices and shared folders are named by their position, which may differ.
    List<String> present =
        stored.others().isEmpty()
            ? List.of()
            : vm.nonFileDisks().stream().map(NonFileDisk::source).toList();
    for (NonFileDisk disk : stored.others()) {
      if (!present.contains(disk.source())) {
        pending.add(pending(disk.device(), disk.source(), disk.writable()));
      }
    }
    return pending;
  }

  private static ExcludedDisk pending(String device, String source, boolean writable) {
    return new ExcludedDisk(device, source + ", attached at the next start", writable, false);
  }
}
