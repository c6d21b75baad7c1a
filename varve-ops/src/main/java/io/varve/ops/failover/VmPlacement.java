// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.api.host.TakeoverPlan;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Chooses hosts for VMs by free memory. Each choice counts against the following ones. It does no
/// I/O, and is not thread-safe.
///
/// A host's free memory is the smaller of two figures. Its physical memory minus that of its VMs
/// covers guests that have not touched all their pages yet, and its available memory covers all
/// other programs.
public final class VmPlacement {
  /// @param fits false if the VM needs more memory than the host has free
  public record Choice(Member host, boolean fits) {}

  private final List<Member> hosts;
  private final Map<UUID, HostStatus> statuses;
  private final Map<UUID, Long> free = new HashMap<>();

  public VmPlacement(ClusterView view, Map<UUID, HostStatus> statuses, List<VmRecord> vms) {
    this.hosts = view.hosts();
    this.statuses = statuses;
    statuses.forEach((host, status) -> {
      long unassigned = status.memoryBytes();
      long available = status.availableBytes();
      for (VmRecord vm : vms) {
        if (vm.host().equals(host)) {
          unassigned -= need(vm);
          available -= vm.isRunning(view) ? 0 : need(vm);
        }
      }
      free.put(host, Math.min(unassigned, available));
    });
  }

  public static VmPlacement of(Cluster cluster, ClusterView view, List<VmRecord> vms) {
    return new VmPlacement(view, HostStatus.all(cluster.store()), vms);
  }

  private static long need(VmRecord vm) {
    return vm.run().wanted() ? vm.vm().memoryBytes() : 0;
  }

  /// The order in which to place several VMs: those that start first, and then the largest.
  public static List<VmRecord> sorted(List<VmRecord> vms) {
    return vms.stream()
        .sorted(
            Comparator.comparingInt((VmRecord vm) -> vm.settings().order())
                .thenComparingLong(vm -> -need(vm))
                .thenComparing(VmRecord::name))
        .toList();
  }

  /// Chooses the host with the most free memory among those that are up, have the VM's pools and
  /// have not failed to start it. Empty if there is none besides the VM's own.
  ///
  /// @param preferred is chosen if the VM fits there, even during maintenance; null for none
  public Optional<Choice> place(VmRecord vm, @Nullable UUID preferred) {
    return hosts.stream()
        .filter(host -> canRun(host, vm) && (!host.maintenance() || host.id().equals(preferred)))
        .max(
            Comparator.comparing((Member host) -> host.id().equals(preferred) && fits(vm, host))
                .thenComparingLong(this::free))
        .map(host -> placeOn(vm, host));
  }

  /// A choice in the form of the API.
  public static TakeoverPlan.Vm planned(String vm, Optional<Choice> choice) {
    return new TakeoverPlan.Vm(
        vm,
        null,
        choice.map(each -> each.host().name()).orElse(null),
        choice.map(Choice::fits).orElse(true));
  }

  private boolean fits(VmRecord vm, Member host) {
    return need(vm) == 0 || !statuses.containsKey(host.id()) || need(vm) <= free(host);
  }

  /// Counts a VM against a host that an administrator has chosen.
  public Choice placeOn(VmRecord vm, Member host) {
    boolean fits = fits(vm, host);
    free.merge(host.id(), -need(vm), Long::sum);
    return new Choice(host, fits);
  }

  private long free(Member host) {
    return free.getOrDefault(host.id(), 0L);
  }

  private boolean canRun(Member host, VmRecord vm) {
    HostStatus status = statuses.get(host.id());
    return host.alive()
        && !host.id().equals(vm.host())
        && !vm.run().failedOn().contains(host.id())
        && status != null
        && status.pools().containsAll(vm.pools());
  }
}
