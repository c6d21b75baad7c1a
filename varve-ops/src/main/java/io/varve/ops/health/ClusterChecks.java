// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.Permission;
import io.varve.api.Problem;
import io.varve.api.cluster.ClusterOperations;
import io.varve.api.cluster.ClusterVm;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.host.TakeoverOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.api.vm.VmOperations;
import io.varve.engine.model.FailureCause;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.ops.OperationContext;
import io.varve.ops.PeerVersions;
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
              .covering((_, cause) -> cause.problem().equals(noQuorum.code()));
      inventory.pools().stream()
          .map(PoolView::name)
          .filter(inventory.owners()::isShared)
          .forEach(pool -> finding.affecting(inventory.withDependents(ScheduleSubject.pool(pool))));
      return;
    }
    Map<UUID, String> storage = ClusterHealth.storageProblems(context, view);
    for (Member member : view.members()) {
      String etcd = view.etcdProblems().get(member.id());
      Problem problem =
          etcd != null
              ? ClusterHealth.voterFailing(member, etcd)
              : PeerVersions.check("it", member.version()).orElse(null);
      if (!member.alive()) {
        down(member);
      } else if (problem != null) {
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
                    .after("Remove the cause"))
            .or(
                FixCommand.of(VmOperations.STOP, "vm stop")
                    .operand("vm", vm.name())
                    .to("Leave it off"))
            .asConsequence();
      }
    }
  }

  /// What would make the next takeover fail. The slow checks have stored their results.
  void takeover() {
    Cluster cluster = context.cluster().orElse(null);
    if (cluster == null
        || context.caller().isLimitedToPools()
        || !ClusterHealth.isHostWithQuorum(cluster, cluster.recentView())) {
      return;
    }
    boolean maintenance = cluster.recentView().hosts().stream().anyMatch(Member::maintenance);
    for (ClusterHealth.Shortage each : ClusterHealth.shortages(cluster)) {
      String vm = each.vms().getFirst();
      found
          .add(
              FindingCode.TAKEOVER_AT_RISK,
              ScheduleSubject.vm(vm),
              each.message(),
              FixCommand.manual(each.cure()))
          .or(
              FixCommand.of(ClusterOperations.SET_VM, "vm set")
                  .operand("vm", vm)
                  .option("restart", "off")
                  .to("Accept that it stays off after a failure"))
          .affecting(
              each.vms().stream()
                  .flatMap(name -> inventory.withDependents(ScheduleSubject.vm(name)).stream())
                  .toList())
          .urgentIf(!maintenance)
          .asConsequence();
    }
    for (TakeoverReadiness.Result result : TakeoverReadiness.read(context)) {
      String pool = result.pool();
      if (pool == null || inventory.owners().isShared(pool)) {
        stored(result, result.problems(), true);
        stored(result, result.advice(), false);
      }
    }
  }

  private void stored(TakeoverReadiness.Result result, List<Problem> problems, boolean urgent) {
    if (problems.isEmpty()) {
      return;
    }
    Problem first = problems.getFirst();
    String pool = result.pool();
    boolean administrator = context.caller().has(Permission.ADMINISTER);
    String cure = administrator ? Objects.requireNonNullElse(first.cure(), "") : "";
    found
        .add(
            FindingCode.TAKEOVER_AT_RISK,
            pool == null ? SubjectKind.SERVICE : SubjectKind.POOL,
            pool == null ? "cluster" : pool,
            // It may quote a hook.
            administrator
                ? first.detail()
                    + (problems.size() > 1 ? "; and %d more".formatted(problems.size() - 1) : "")
                : "a check of the cluster has failed; an administrator can see why",
            FixCommand.of(DoctorOperations.EXAMINE, "doctor")
                .to(
                    (cure.isEmpty() ? "Remove the cause" : cure)
                        .replaceFirst("[.]?$", ". Then check again")))
        .from(FailureCause.of(FailureCause.Step.CLUSTER, first.code()))
        .covering((_, cause) -> cause.problem().equals(first.code()))
        .urgentIf(urgent);
  }

  private static Fix fix(Problem problem) {
    return FixCommand.manual(
        Objects.requireNonNullElse(problem.cure(), "Start the servers of the other members."));
  }
}
