// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.api.Problem;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// Finds the VMs that do not run as they should, and the hosts whose loss the others could not
/// absorb.
public final class ClusterHealth {
  private ClusterHealth() {}

  /// For `doctor`. Empty on a single host, and without a quorum, which is reported elsewhere.
  public static List<Problem> problems(OperationContext context, String pool) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null || !cluster.recentView().hasQuorum()) {
      return List.of();
    }
    return ClusterVms.list(context).stream()
        .filter(vm -> vm.problem() != null && vm.pools().contains(pool))
        .map(vm ->
            Problem.of(
                503,
                "vm-down",
                "VM '%s' %s: %s"
                    .formatted(vm.name(), vm.shouldRun() ? "should run" : "is off", vm.problem()),
                cure(vm.name())))
        .toList();
  }

  public static String cure(String vm) {
    return "Remove the cause, then run: varve vm start %s. To leave it off: varve vm stop %1$s"
        .formatted(vm);
  }

  /// Warns of each host whose running VMs would not fit on the others.
  public static void warnOfCapacity(OperationContext context) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster != null && cluster.recentView().hasQuorum()) {
      shortages(
              cluster.recentView(),
              HostStatus.all(cluster.store()),
              new VmRecords(cluster.store()).all())
          .forEach(context::warn);
    }
  }

  static List<String> shortages(
      ClusterView view, Map<UUID, HostStatus> statuses, List<VmRecord> vms) {
    List<String> warnings = new ArrayList<>();
    for (Member host : view.allowsTakeover() ? view.hosts() : List.<Member>of()) {
      VmPlacement placement = new VmPlacement(view, statuses, vms);
      List<String> left = new ArrayList<>();
      for (VmRecord vm : VmPlacement.sorted(vms)) {
        if (vm.host().equals(host.id())
            && vm.run().wanted()
            && vm.vm().obstacle() == null
            && placement.place(vm, null).filter(VmPlacement.Choice::fits).isEmpty()) {
          left.add(vm.name());
        }
      }
      if (!left.isEmpty()) {
        warnings.add(
            "if %s fails, no other host has enough free memory for: %s"
                .formatted(host.name(), String.join(", ", left)));
      }
    }
    return warnings;
  }
}
