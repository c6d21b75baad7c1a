// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.ApiException;
import io.varve.api.protection.GroupProtection;
import io.varve.api.protection.ProtectVm;
import io.varve.api.protection.ProtectVmGroup;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.ProtectionStep;
import io.varve.api.relocate.RelocationReport;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.Schedule;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.view.Internals;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import io.varve.ops.json.ApiJson;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.ProtectionRecords;
import io.varve.ops.relocate.AdoptionSet;
import io.varve.ops.vm.VmLists;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/// Protects several VMs with the same settings, and gives their schedules one group.
final class GroupPolicy {
  private record Failure(String vm, Exception cause) {}

  private final ProtectVmGroup request;
  private final OperationContext context;

  /// One for each VM: its plan, until it has run.
  private final List<ProtectionReport> reports;

  private final List<String> names;
  private final @Nullable String label;
  private final Set<String> finished = new HashSet<>();
  private @Nullable Failure failure;
  private int started;

  private GroupPolicy(
      ProtectVmGroup request, OperationContext context, List<ProtectionReport> plans) {
    this.request = request;
    this.context = context;
    this.reports = plans;
    this.names = plans.stream().map(ProtectionReport::vm).toList();
    this.label = names.size() < 2 ? null : names.stream().sorted().collect(Collectors.joining(","));
  }

  static GroupProtection protect(ProtectVmGroup request, OperationContext context)
      throws IOException {
    VmLists.check(request.vms());
    List<ProtectionReport> reports = new ArrayList<>();
    List<RelocationReport> adoptions = new ArrayList<>();
    for (String vm : request.vms()) {
      ProtectionPlan plan = PolicyChange.plan(requestOf(vm, request, true), context);
      reports.add(plan.run(true));
      requireMember(vm, reports.getLast(), context);
      Optional.ofNullable(plan.adoption).ifPresent(adoptions::add);
    }
    VmLists.check(reports.stream().map(ProtectionReport::vm).toList());
    AdoptionSet.check(adoptions, Map.of(), context);
    return new GroupPolicy(request, context, reports).run();
  }

  private GroupProtection run() {
    while (!request.dryRun() && hasNext()) {
      protectNext();
    }
    if (failure != null) {
      throw VmLists.stoppedAt(
          failure.vm,
          failure.cause,
          names.stream().filter(finished::contains).toList(),
          "are protected");
    }
    return new GroupProtection(
        reports.stream().allMatch(ProtectionReport::ok),
        reports.stream().map(each -> label == null ? each : withGroup(each)).toList());
  }

  private boolean hasNext() {
    return started < names.size() && failure == null;
  }

  /// The plans are nested, so that all schedules are in the group when the last VM's plan takes the
  /// first snapshot. After a failure, the plans that have begun still finish.
  private void protectNext() {
    int index = started++;
    String vm = names.get(index);
    Runnable others =
        () -> {
          join(vm);
          if (hasNext()) {
            protectNext();
          }
        };
    try {
      reports.set(
          index,
          PolicyChange.protect(
              requestOf(request.vms().get(index), request, false), context, others));
      // A plan that changes only disks has no snapshot.
      join(vm);
      finished.add(vm);
    } catch (IOException | VarveException | ApiException e) {
      if (failure != null) {
        context.warn("VM '%s': %s".formatted(vm, Problems.of(e).detail()));
      } else {
        failure = new Failure(vm, e);
      }
    }
  }

  private static ProtectVm requestOf(String vm, ProtectVmGroup group, boolean dryRun) {
    ObjectNode fields = ((ObjectNode) ApiJson.tree(group)).put("vm", vm).put("dryRun", dryRun);
    return ApiJson.mapper().treeToValue(fields.without("vms"), ProtectVm.class);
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
    List<String> pools = Internals.of(varve).poolsOfVm(vm);
    for (SharedPools.SharedPool shared : Internals.of(varve).sharedPools().list()) {
      if (pools.isEmpty() || pools.contains(shared.name())) {
        throw ProtectionPlan.failure(
            "VM '%s' cannot have scheduled group snapshots: in the shared pool '%s', it may move to another host"
                .formatted(vm, shared.name()),
            "Protect each VM separately, or first adopt it into a pool of this host.");
      }
    }
  }

  private void join(String vm) {
    Schedule schedule = ProtectionRecords.of(context, vm).schedule();
    if (schedule == null) {
      throw ProtectionPlan.failure("it has no schedule of its own", "Add --keep.");
    }
    if (!Objects.equals(label, schedule.group())) {
      context.varve().schedules().set(schedule.withGroup(label));
    }
  }

  private ProtectionReport withGroup(ProtectionReport report) {
    List<ProtectionStep> steps = new ArrayList<>(report.steps());
    // The last VM's plan has taken the snapshot of all.
    for (ProtectionStep last : reports.getLast().steps()) {
      if (last.part() == ProtectionPart.SNAPSHOT) {
        steps.replaceAll(step -> step.text().equals(DueSnapshot.NONE_DUE) ? last : step);
      }
    }
    steps.add(
        new ProtectionStep(
            ProtectionPart.SCHEDULE,
            "scheduled snapshots at one instant for " + label,
            null,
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
