// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.copy.ForgetReplicas;
import io.varve.api.protection.ProtectionPart;
import io.varve.api.protection.ProtectionReport;
import io.varve.api.protection.UnprotectVm;
import io.varve.backup.ChunkCache;
import io.varve.engine.Copies;
import io.varve.engine.Varve;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.CopyKind;
import io.varve.ops.OperationContext;
import io.varve.ops.copy.CopyHandlers;
import io.varve.ops.machine.VmResults;
import io.varve.ops.policy.PolicyResolver;
import io.varve.ops.policy.ProtectionRecords;
import java.io.IOException;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// Plans the end of a VM's protection. No snapshot or replica is deleted.
final class ProtectionEnd {
  private ProtectionEnd() {}

  /// The user's request, after which no rule protects the VM again.
  static ProtectionReport unprotect(UnprotectVm request, OperationContext context)
      throws IOException {
    String vm = request.vm();
    ProtectionPlan plan = plan(vm, context);
    if (!request.dryRun()) {
      VmDirectory directory = context.internals().vmDirectory();
      UUID id =
          directory.suspended().stream()
              .filter(each -> each.name().equals(vm))
              .findFirst()
              .map(VmDirectory.Suspended::id)
              .or(() -> directory.id(vm))
              .orElse(null);
      new PolicyResolver(context).recordEnd(vm, id);
    }
    return plan.run(request.dryRun());
  }

  static ProtectionPlan plan(String vm, OperationContext context) {
    Varve varve = context.varve();
    for (VmDirectory.Suspended each : Internals.of(varve).vmDirectory().suspended()) {
      if (each.name().equals(vm)) {
        return ofRemoved(each, context);
      }
    }
    VmView view = Internals.of(varve).rollbacks().inspect(vm);
    VmResults.pools(view).forEach(context::concerns);
    ProtectionRecords current = ProtectionRecords.of(context, vm);
    ProtectionPlan plan = new ProtectionPlan(vm);
    if (current.bootTest() != null) {
      endBootTests(plan, context);
    }
    // Before the schedule: without one, replication takes a snapshot at every upkeep.
    for (String to : current.to()) {
      plan.replica(to, true, stopText(to), () -> forget(vm, to, context));
    }
    Schedule schedule = current.schedule();
    if (schedule != null) {
      plan.require(
          ProtectionPart.SCHEDULE,
          "remove the schedule",
          () -> {
            varve.schedules().remove(schedule.subject());
            return "removed; its snapshots stay until you delete them";
          });
    }
    if (Internals.of(varve).intakes().isAutomatic(vm)) {
      IntakeStep.add(context, plan, false, true, false);
    }
    Mirrors mirrors = Internals.of(varve).mirrors();
    if (mirrors.settings(vm).isPresent()) {
      plan.attempt(
          ProtectionPart.DISKS,
          "remove Varve's bitmaps and checkpoints",
          () -> {
            mirrors.cleanUp(vm);
            Optional<UUID> id = context.internals().vmDirectory().id(vm);
            if (id.isPresent()) {
              ChunkCache.delete(context.home(), id.get());
            }
            return "the domain has no bitmap or checkpoint of Varve";
          });
    }
    context.storage(vm).describeRemains().ifPresent(plan.notes::add);
    noteWhatRemains(plan, varve, view);
    return plan;
  }

  private static ProtectionPlan ofRemoved(VmDirectory.Suspended vm, OperationContext context) {
    vm.disks().forEach(disk -> context.concerns(Addresses.pool(disk)));
    Varve varve = context.varve();
    String parts = String.join(", ", vm.parts());
    ProtectionPlan plan = new ProtectionPlan(vm.name());
    plan.require(
        ProtectionPart.SCHEDULE,
        "end what is suspended: " + parts,
        () -> {
          Internals.of(varve).vmDirectory().endSuspended(vm.name());
          return "ended " + parts;
        });
    return plan;
  }

  static void endBootTests(ProtectionPlan plan, OperationContext context) {
    plan.require(
        ProtectionPart.BOOT_TEST,
        "stop the boot tests",
        () -> {
          context.internals().verifications().unschedule(plan.vm());
          return "stopped";
        });
  }

  static String stopText(String to) {
    return "stop %s to %s".formatted(CopyKind.at(to).gerund(), to);
  }

  static String forget(String vm, String to, OperationContext context) {
    CopyHandlers.forget(new ForgetReplicas(ProtectionRecords.subject(vm), to), context);
    return "no longer %s to %s; the %ss stay"
        .formatted(CopyKind.at(to).participle(), to, CopyKind.at(to).noun());
  }

  private static void noteWhatRemains(ProtectionPlan plan, Varve varve, VmView vm) {
    List<String> disks = VmResults.disksInPools(vm);
    for (Schedule schedule : Internals.of(varve).vmSchedules().stored()) {
      ScheduleSubject subject = schedule.subject();
      boolean applies =
          switch (subject.kind()) {
            case VM -> false;
            case DISK -> disks.contains(subject.name());
            case POOL -> VmResults.pools(vm).contains(subject.name());
          };
      if (applies && !schedule.keep().isNone()) {
        plan.notes.add("the schedule of %s still applies".formatted(subject));
      }
    }
    for (Copies.Followed each : varve.copies().followed()) {
      if (!each.what().equals(ProtectionRecords.subject(vm.name()))
          && !Collections.disjoint(each.disks(), disks)) {
        plan.notes.add(
            "%s is still %s to %s"
                .formatted(each.what(), CopyKind.at(each.to()).participle(), each.to()));
      }
    }
  }
}
