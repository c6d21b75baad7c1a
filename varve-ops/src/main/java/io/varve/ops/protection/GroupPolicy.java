// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.GroupProtection;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectVmGroup;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionStep;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.Schedule;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.view.EngineViews;
import io.varve.ops.OperationContext;
import io.varve.ops.vm.VmLists;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Protects several VMs with the same settings, and gives their schedules one group.
final class GroupPolicy {
  private GroupPolicy() {}

  static GroupProtection protect(ProtectVmGroup request, OperationContext context)
      throws IOException {
    VmLists.check(request.vms());
    List<ProtectionReport> reports = new ArrayList<>();
    for (String vm : request.vms()) {
      ProtectionReport plan = PolicyChange.protect(requestOf(vm, request, true), context);
      requireMember(vm, plan, context);
      reports.add(plan);
    }
    List<String> names = reports.stream().map(ProtectionReport::vm).toList();
    VmLists.check(names);
    String label =
        names.size() < 2 ? null : names.stream().sorted().collect(Collectors.joining(","));
    for (int i = 0; i < names.size() && !request.dryRun(); i++) {
      try {
        reports.set(
            i, PolicyChange.protect(requestOf(request.vms().get(i), request, false), context));
        join(names.get(i), label, context);
      } catch (VarveException | ApiException e) {
        throw VmLists.stoppedAt(names.get(i), e, names.subList(0, i), "are protected");
      }
    }
    return new GroupProtection(
        reports.stream().allMatch(ProtectionReport::ok),
        reports.stream().map(each -> label == null ? each : withGroup(each, label)).toList());
  }

  private static ProtectVm requestOf(String vm, ProtectVmGroup group, boolean dryRun) {
    return ProtectVm.of(vm)
        .keep(group.keep())
        .to(group.to())
        .destKeep(group.destKeep())
        .away(group.away())
        .testBoot(group.testBoot())
        .pattern(group.pattern())
        .pool(group.pool())
        .takeIn(group.takeIn())
        .at(group.at())
        .quiesce(group.quiesce())
        .unset(group.unset())
        .dryRun(dryRun)
        .build();
  }

  private static void requireMember(String given, ProtectionReport plan, OperationContext context)
      throws IOException {
    Varve varve = context.varve();
    String vm = plan.vm();
    PolicyResolver.Resolved now = new PolicyResolver(context).of(given, false);
    if (now.records().mirrors() != null || (now.membership() != null && now.vm() == null)) {
      throw ProtectionPlan.failure(
          "VM '%s' cannot be part of a group: its disks are left in place".formatted(vm),
          "Leave it out, or move its disks into a pool: see varve vm adopt --help");
    }
    List<String> pools = EngineViews.of(varve).poolsOfVm(vm);
    for (SharedPools.SharedPool shared : SharedPools.of(varve).list()) {
      if (pools.isEmpty() || pools.contains(shared.name())) {
        throw ProtectionPlan.failure(
            "VM '%s' cannot have scheduled group snapshots: in the shared pool '%s', it may move to another host"
                .formatted(vm, shared.name()),
            "Protect each VM separately, or first adopt it into a pool of this host.");
      }
    }
  }

  private static void join(String vm, @Nullable String label, OperationContext context) {
    Schedule schedule = ProtectionRecords.of(context.varve(), vm).schedule();
    if (schedule == null) {
      throw ProtectionPlan.failure("it has no schedule of its own", "Add --keep.");
    }
    if (!Objects.equals(label, schedule.group())) {
      context.varve().schedules().set(schedule.withGroup(label));
    }
  }

  private static ProtectionReport withGroup(ProtectionReport report, String label) {
    List<ProtectionStep> steps = new ArrayList<>(report.steps());
    steps.add(
        new ProtectionStep(
            ProtectionPart.SCHEDULE,
            "from the next snapshot on, at one instant for " + label,
            null,
            null));
    return new ProtectionReport(
        report.vm(),
        report.done(),
        report.ok(),
        steps,
        report.notes(),
        report.authorizedKeys(),
        report.changes(),
        report.retention());
  }
}
