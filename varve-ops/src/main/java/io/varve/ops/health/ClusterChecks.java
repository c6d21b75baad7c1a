// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.Problem;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterVm;
import io.varve.api.host.TakeoverOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.api.vm.VmOperations;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.ClusterView;
import io.varve.ops.cluster.Member;
import io.varve.ops.failover.ClusterHealth;
import io.varve.ops.failover.ClusterVms;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;

/// The quorum, the members, and the VMs that the cluster should run.
record ClusterChecks(OperationContext context, Inventory inventory, Findings found) {
  void members() {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null) {
      return;
    }
    ClusterView view = cluster.recentView();
    Problem noQuorum = view.noQuorum();
    if (noQuorum != null) {
      Finding finding =
          found
              .add(
                  FindingCode.NO_QUORUM,
                  SubjectKind.SERVICE,
                  "cluster",
                  noQuorum.detail(),
                  fix(noQuorum))
              .asCause()
              .explaining(noQuorum.detail());
      inventory.pools().stream()
          .map(PoolView::name)
          .filter(inventory.owners()::isShared)
          .forEach(pool -> finding.affecting(inventory.withDependents(ScheduleSubject.pool(pool))));
      return;
    }
    Map<UUID, String> storage = ClusterHealth.storageProblems(context, view);
    for (Member member : view.members()) {
      String etcd = view.etcdProblems().get(member.id());
      if (!member.alive()) {
        down(member);
      } else if (etcd != null) {
        Problem problem = ClusterHealth.voterFailing(member, etcd);
        found.add(
            FindingCode.MEMBER_DEGRADED,
            SubjectKind.HOST,
            member.name(),
            problem.detail(),
            fix(problem));
      }
      // This host reports its own pools.
      if (storage.containsKey(member.id()) && !member.id().equals(cluster.hostId())) {
        found.add(
            FindingCode.MEMBER_DEGRADED,
            SubjectKind.HOST,
            member.name(),
            "it cannot use " + storage.get(member.id()),
            FixCommand.manual("Mount the pool on that host again."));
      }
    }
  }

  private void down(Member member) {
    List<String> disks =
        inventory.disks().keySet().stream()
            .filter(disk -> member.name().equals(inventory.owners().hostOf(List.of(disk))))
            .toList();
    if (member.maintenance()) {
      return;
    }
    Finding finding =
        found
            .add(
                FindingCode.MEMBER_DOWN,
                SubjectKind.HOST,
                member.name(),
                disks.isEmpty() ? "it is down" : "it is down, and owns " + Findings.some(disks),
                FixCommand.manual("Start that host and its server."))
            .asCause();
    disks.forEach(disk -> finding.affecting(inventory.withDependents(ScheduleSubject.disk(disk))));
    finding.or(
        disks.isEmpty()
            ? FixCommand.of(ClusterOperations.REMOVE, "cluster remove")
                .operand("name", member.name())
                .to("Remove it, if it has failed for good")
            : FixCommand.of(TakeoverOperations.TAKE_OVER, "host takeover")
                .operand("host", member.name())
                .flag("restart")
                .discarding("their memory and unflushed writes", "Restart its VMs elsewhere"));
  }

  void vms() {
    if (context.cluster().filter(cluster -> cluster.recentView().hasQuorum()).isEmpty()) {
      return;
    }
    for (ClusterVm vm : ClusterVms.list(context)) {
      String problem = vm.problem();
      if (problem != null) {
        found
            .add(
                FindingCode.VM_NOT_RUNNING,
                ScheduleSubject.vm(vm.name()),
                problem,
                FixCommand.of(VmOperations.START, "vm start")
                    .operand("vm", vm.name())
                    .to("Remove the cause, then run"))
            .or(
                FixCommand.of(VmOperations.STOP, "vm stop")
                    .operand("vm", vm.name())
                    .to("Leave it off"))
            .asConsequence();
      }
    }
  }

  private static Fix fix(Problem problem) {
    return FixCommand.manual(
        Objects.requireNonNullElse(problem.cure(), "Start the servers of the other members."));
  }
}
