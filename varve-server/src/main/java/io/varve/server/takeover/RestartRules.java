// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.VmPower;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.failover.VmRecord;
import io.varve.ops.failover.VmRecord.Run;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;

/// The decisions of [VmReconciler] that need no I/O.
final class RestartRules {
  private RestartRules() {}

  /// True if the VM's guest or an administrator has stopped it since it was seen running, unless
  /// the host is shutting down. A stop during an earlier boot was part of that boot's end.
  static boolean wasStopped(Run run, VmPower power, UUID boot) {
    return power == VmPower.STOPPED && boot.equals(run.boot());
  }

  /// True if the VM is not running here, and starting it might create a second copy or fail.
  static boolean hasLeft(Run run, VmPower power, UUID boot) {
    return power == VmPower.UNDEFINED || (power == VmPower.MIGRATED && boot.equals(run.boot()));
  }

  /// True if a VM with a lower order has yet to start, on any host. One that has a problem holds up
  /// no other.
  static boolean mustWait(
      VmRecord vm, List<VmRecord> all, ClusterView view, Predicate<String> poolRestarts) {
    return all.stream()
        .anyMatch(other ->
            other.settings().order() < vm.settings().order()
                && other.run().wanted()
                && other.run().problem() == null
                && !other.isRunning(view)
                && other.restarts(poolRestarts));
  }

  /// The owner that shows a VM to be on another host than its record states. An owner row of a VM
  /// that is off counts only after the VM has left its recorded host, because it may be outdated.
  ///
  /// @param left the recorded host no longer has the VM
  static Optional<DiskOwner> elsewhere(VmRecord vm, List<DiskOwner> owners, boolean left) {
    return DiskOwner.deciding(owners.stream().filter(each -> vm.name().equals(each.vm())).toList())
        .filter(owner -> !owner.host().id().equals(vm.host()))
        .filter(owner -> owner.isExclusive() || (left && !vm.isArriving()));
  }
}
