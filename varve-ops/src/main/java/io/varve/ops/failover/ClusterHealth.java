// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.failover;

import io.varve.api.Problem;
import io.varve.api.cluster.ClusterVm;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/// Finds what is wrong in a cluster that has a quorum: failing voters, hosts without storage, VMs
/// that do not run as they should, and hosts whose loss the others could not absorb.
public final class ClusterHealth {
  private ClusterHealth() {}

  /// For `doctor`. Empty unless the pool is shared. A lost quorum and members that are down are
  /// reported with the pool's owners.
  public static List<Problem> problems(OperationContext context, String pool) {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null
        || !cluster.recentView().hasQuorum()
        || context.internals().sharedPools().list().stream()
            .noneMatch(each -> each.name().equals(pool))) {
      return List.of();
    }
    List<Problem> problems = ofMembers(cluster.recentView(), HostStatus.all(cluster.store()), pool);
    for (ClusterVm vm : ClusterVms.list(context)) {
      if (vm.problem() != null && vm.pools().contains(pool)) {
        String state = vm.shouldRun() ? "should run" : "is off";
        problems.add(
            Problem.of(
                503,
                "vm-down",
                "VM '%s' %s: %s".formatted(vm.name(), state, vm.problem()),
                cure(vm.name())));
      }
    }
    return problems;
  }

  static List<Problem> ofMembers(ClusterView view, Map<UUID, HostStatus> statuses, String pool) {
    List<Problem> problems = new ArrayList<>();
    for (Member member : view.members().stream().filter(Member::alive).toList()) {
      String etcd = view.etcdProblems().get(member.id());
      if (etcd != null) {
        problems.add(voterFailing(member, etcd));
      }
      HostStatus status = statuses.get(member.id());
      String storage = status == null ? null : status.unavailable().get(pool);
      if (storage != null) {
        problems.add(
            Problem.of(
                503,
                "host-without-storage",
                "host '%s' cannot use the pool: %s".formatted(member.name(), storage),
                "Run this there: varve doctor " + pool));
      }
    }
    return problems;
  }

  /// Why live hosts cannot use the pools that the caller sees. Empty without a quorum.
  public static Map<UUID, String> storageProblems(OperationContext context, ClusterView view) {
    Cluster cluster = context.cluster().orElse(null);
    Map<UUID, String> problems = new HashMap<>();
    if (cluster != null && isHostWithQuorum(cluster, view)) {
      HostStatus.all(cluster.store())
          .forEach((host, status) ->
              status
                  .unavailable()
                  .forEach((pool, reason) -> {
                    if (context.caller().sees(pool)
                        && view.find(host).filter(Member::alive).isPresent()) {
                      problems.merge(host, "pool " + pool + ": " + reason, (a, b) -> a + "; " + b);
                    }
                  }));
    }
    return problems;
  }

  /// A witness cannot read the store.
  public static boolean isHostWithQuorum(Cluster cluster, ClusterView view) {
    return view.hasQuorum()
        && view.find(cluster.hostId()).filter(self -> !self.witness()).isPresent();
  }

  public static String cure(String vm) {
    return "Remove the cause, then run: varve vm start %s. To leave it off: varve vm stop %1$s"
        .formatted(vm);
  }

  /// VMs that should restart if their host fails, and could not.
  public record Shortage(List<String> vms, String message, String cure) {}

  /// Empty while a host is down or has not reported its resources.
  public static List<Shortage> shortages(Cluster cluster) {
    ClusterView view = cluster.recentView();
    Map<UUID, HostStatus> statuses = HostStatus.all(cluster.store());
    return view.hosts().stream().allMatch(host -> host.alive() && statuses.containsKey(host.id()))
        ? shortages(view, statuses, new VmRecords(cluster.store()).all())
        : List.of();
  }

  static List<Shortage> shortages(
      ClusterView view, Map<UUID, HostStatus> statuses, List<VmRecord> vms) {
    List<Shortage> shortages = new ArrayList<>();
    for (Member host : view.allowsTakeover() ? view.hosts() : List.<Member>of()) {
      VmPlacement placement = new VmPlacement(view, statuses, vms);
      List<String> left = new ArrayList<>();
      for (VmRecord vm : VmPlacement.sorted(vms)) {
        if (!vm.host().equals(host.id()) || !vm.run().wanted() || !vm.restarts(_ -> true)) {
          continue;
        }
        if (vm.obstacle() != null) {
          shortages.add(
              new Shortage(
                  List.of(vm.name()),
                  "if %s fails, no other host can run %s: %s"
                      .formatted(host.name(), vm.name(), vm.obstacle()),
                  "Remove what ties it to its host."));
        } else if (placement.place(vm, null).filter(VmPlacement.Choice::fits).isEmpty()) {
          left.add(vm.name());
        }
      }
      if (!left.isEmpty()) {
        shortages.add(
            new Shortage(
                left,
                "if %s fails, no other host has enough free memory for: %s"
                    .formatted(host.name(), String.join(", ", left)),
                "Add memory or a host, or stop other VMs."));
      }
    }
    return shortages;
  }

  public static Problem voterFailing(Member member, String etcd) {
    return Problem.of(
        503,
        "voter-failing",
        "the etcd of voter '%s' is failing: %s".formatted(member.name(), etcd),
        "Another failure may cost the quorum. If Varve does not rebuild it within a few"
            + " minutes, read its log: journalctl -u varve-etcd, or cluster/etcd/etcd.log"
            + " in that host's home.");
  }
}
