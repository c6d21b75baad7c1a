// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.backup.Repositories;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.ScheduleView;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.DiskPlacement;
import io.varve.ops.OperationContext;
import io.varve.ops.repository.RepositoryAccess;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/// The findings and fixes that only a VM with direct backups can have.
record DirectChecks(OperationContext context, Inventory inventory, Findings found) {
  private boolean isDirect(String vm) {
    return context.internals().mirrors().placement(vm) == DiskPlacement.DIRECT;
  }

  /// True if the VM is backed up directly, and has nowhere to go. [RestoreChecks] reports a VM
  /// whose restore is the cause.
  boolean lacksRepository(ScheduleView view) {
    ScheduleSubject subject = view.schedule().subject();
    String vm = subject.name();
    return subject.kind() == ScheduleSubject.Kind.VM
        && !view.schedule().keep().isNone()
        && inventory.disksOf(vm).stream()
            .flatMap(disk -> inventory.replicasOf(disk).stream())
            .noneMatch(CopyView::following)
        && isDirect(vm)
        && context.internals().vmDirectory().destinations(vm).isEmpty()
        && inventory.differences().stream()
            .noneMatch(each -> vm.equals(each.vm()) && each.stopsProtection());
  }

  void withoutRepository(ScheduleSubject vm) throws IOException {
    Repositories home = RepositoryAccess.of(context);
    List<String> repositories = new ArrayList<>();
    for (String name : context.caller().isLimitedToPools() ? List.<String>of() : home.names()) {
      if (home.get(name).settings().asOf() == null) {
        repositories.add(name);
      }
    }
    Fix first =
        repositories.isEmpty()
            ? FixCommand.manual("Add one with 'varve repo add', and check the status again.")
            : FixCommand.of(ProtectionOperations.PROTECT, "vm protect")
                .operand("vm", vm.name())
                .list("to", List.of(Destination.repository(repositories.getFirst()).toString()))
                .to("Give it one");
    found
        .add(
            FindingCode.SCHEDULE_BLOCKED,
            vm,
            "it is backed up directly, and has no repository",
            first)
        .asConsequence()
        .covering(Step.SNAPSHOT)
        .or(VmChecks.unprotect(vm.name()));
  }

  /// Reports a replica in a pool that remains from the time when its VM had mirrors.
  Optional<Finding> stoppedReplica(CopyView copy, ScheduleSubject disk) {
    return Optional.ofNullable(inventory.vmsByDisk().get(copy.disk()))
        .filter(this::isDirect)
        .map(vm ->
            found.add(
                FindingCode.REPLICA_BEHIND,
                disk,
                "the replica in %s gets no new snapshots, because VM '%s' is backed up directly"
                    .formatted(copy.to(), vm),
                FixCommand.of(ProtectionOperations.PROTECT, "vm protect")
                    .operand("vm", vm)
                    .word("--no-direct")
                    .field("direct", "false")
                    .to("Give it mirrors")));
  }

  /// The repository with the newest direct backup of a VM; null if it has none.
  @Nullable String repositoryOf(String vm) {
    return isDirect(vm)
        ? RestoreSource.of(found, inventory.disksOf(vm))
            .map(RestoreSource::destination)
            .orElse(null)
        : null;
  }
}
