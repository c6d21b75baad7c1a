// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.disk.DiskOperations;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.api.vm.VmOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Inspection;
import io.varve.engine.view.Inspection.VmFault;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.machine.VmResults;
import io.varve.ops.system.SystemdUnit;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/// Whether each VM exists, would start on its own disks, and has all of them protected.
final class VmChecks {
  private final OperationContext context;
  private final Inventory inventory;
  private final Findings found;
  private final ProtectionIndex protection;
  private final Set<String> active;

  VmChecks(OperationContext context, Inventory inventory, Findings found) {
    this.context = context;
    this.inventory = inventory;
    this.found = found;
    this.protection = new ProtectionIndex(inventory);
    this.active =
        inventory.vms().stream()
            .filter(VmResults::isActive)
            .map(VmView::name)
            .collect(Collectors.toSet());
  }

  /// A disk that is in use cannot be deleted, so a running VM had given it up.
  void deletedDisks() {
    for (VmDirectory.Listing vm : inventory.recorded().values()) {
      for (String disk : active.contains(vm.name()) ? List.<String>of() : vm.lost()) {
        if (inventory.pools().stream()
            .anyMatch(pool -> pool.problem() == null && disk.startsWith(pool.name() + "/"))) {
          found
              .add(
                  FindingCode.DISK_DELETED,
                  ScheduleSubject.vm(vm.name()),
                  "it has lost its disk " + disk,
                  FixCommand.of(DiskOperations.UNDELETE, "disk undelete")
                      .word(disk)
                      .field("pool", Addresses.pool(disk))
                      .field("disk", DiskAddress.parse(disk).disk())
                      .to("Recover it during its grace period"))
              .or(FixCommand.manual("Start the VM without it, and take a snapshot."))
              .or(remove(vm.name()))
              .asCause();
        }
      }
    }
  }

  void definitions() {
    Map<List<Object>, Finding> shared = new HashMap<>();
    for (VmFault fault :
        Inspection.of(context.varve()).vms(local()).stream()
            .sorted(Comparator.comparing(VmFault::kind))
            .filter(this::matters)
            .toList()) {
      ScheduleSubject vm = ScheduleSubject.vm(fault.vm());
      switch (fault.kind()) {
        case HYPERVISOR_UNREACHABLE, SERVER_DOWN ->
            shared
                .computeIfAbsent(List.of(fault.kind(), fault.target()), _ -> service(fault))
                .affecting(inventory.withDependents(vm));
        case NO_DEFINITION -> missing(fault);
        case OUTDATED_DEFINITION ->
            found
                .add(
                    FindingCode.DEFINITION_OUTDATED,
                    vm,
                    fault.problem(),
                    FixCommand.doctor(fault.target()).flag("fix").to("Correct it"))
                .asCause()
                .asConsequence();
        case WRONG_DEFINITION, DEFINITIONS_DIFFER ->
            found
                .add(
                    FindingCode.DEFINITION_WRONG,
                    vm,
                    fault.problem(),
                    FixCommand.manual(fault.cure()))
                .asCause()
                .asConsequence();
        case START_HAZARD ->
            found
                .add(
                    FindingCode.START_UNGUARDED,
                    SubjectKind.SERVICE,
                    "libvirt",
                    fault.problem(),
                    FixCommand.manual(fault.cure()))
                .advice();
      }
    }
  }

  /// Each host of a cluster checks its own VMs.
  private List<VmView> local() {
    return inventory.vms().stream()
        .filter(vm -> !inventory.owners().isElsewhere(inventory.disksOf(vm.name())))
        .toList();
  }

  private boolean matters(VmFault fault) {
    return switch (fault.kind()) {
      case HYPERVISOR_UNREACHABLE, OUTDATED_DEFINITION, WRONG_DEFINITION -> true;
      case SERVER_DOWN -> active.contains(fault.vm()) || isProtected(fault.vm());
      case NO_DEFINITION, DEFINITIONS_DIFFER -> isProtected(fault.vm());
      case START_HAZARD -> !context.caller().isLimitedToPools();
    };
  }

  private boolean isProtected(String vm) {
    return protection.coversAny(vm, inventory.disksOf(vm));
  }

  private Finding service(VmFault fault) {
    if (fault.kind() == VmFault.Kind.SERVER_DOWN) {
      return found
          .add(
              FindingCode.SERVER_DOWN,
              SubjectKind.SERVICE,
              "server",
              fault.problem() + ", so guests cannot use their disks",
              startServer(fault.target()))
          .asCause();
    }
    return found
        .add(
            FindingCode.HYPERVISOR_UNREACHABLE,
            SubjectKind.SERVICE,
            "libvirt",
            fault.problem(),
            FixCommand.manual(
                fault.cure().isEmpty() ? "Start libvirtd or virtqemud." : fault.cure()))
        .asCause()
        .explaining(fault.problem());
  }

  private Fix startServer(String folder) {
    try {
      return SystemdUnit.SERVER.existsFor(context.home())
          ? FixCommand.shell("systemctl restart " + SystemdUnit.SERVER.unit()).to("Start it")
          : FixCommand.shell("varve serve --listen")
              .word(folder)
              .to("Start it, with the other options that it had");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void missing(VmFault fault) {
    String vm = fault.vm();
    Finding finding =
        found
            .add(
                FindingCode.DOMAIN_MISSING,
                ScheduleSubject.vm(vm),
                fault.problem(),
                FixCommand.manual(
                    "Define it again with 'virsh define', from a copy of its definition."))
            .asCause()
            .asConsequence();
    RestoreSource.of(inventory, inventory.disksOf(vm))
        .ifPresent(source ->
            finding.or(
                source
                    .replace(vm)
                    .to(
                        "Restore it; %s, and its present disks stay as a snapshot"
                            .formatted(source.describe()))));
    finding.or(unprotect(vm));
  }

  void availability() {
    for (VmView vm : inventory.vms()) {
      String problem = vm.problem();
      if (problem != null) {
        found
            .add(
                FindingCode.VM_UNAVAILABLE,
                ScheduleSubject.vm(vm.name()),
                problem,
                vm.cure() == null
                    ? FixCommand.of(DoctorOperations.EXAMINE, "doctor")
                        .flag("fix")
                        .to("Remove the cause, then run")
                    : FixCommand.manual(vm.cure()))
            .asCause()
            .asConsequence();
      }
    }
  }

  void coverage() {
    for (VmDirectory.Suspended vm : inventory.promises().suspended()) {
      found
          .add(
              FindingCode.PROTECTION_SUSPENDED,
              ScheduleSubject.vm(vm.name()),
              vm.describe(),
              FixCommand.manual(
                  "To resume it, add the VM again under the same name with 'varve vm add'."))
          .or(unprotect(vm.name()))
          .advice();
    }
    // Such a caller cannot tell a disk in a hidden pool from one in no pool.
    for (VmView vm : context.caller().isLimitedToPools() ? List.<VmView>of() : local()) {
      if (isProtected(vm.name())) {
        UncoveredDisks.all(context, vm).forEach(disk -> uncovered(vm, disk));
      }
    }
  }

  private void uncovered(VmView vm, ExcludedDisk disk) {
    List<Fix> fixes = new ArrayList<>();
    if (VmAddresses.isLibvirt(vm.address())
        && vm.disks().stream().anyMatch(each -> each.device().equals(disk.device()))) {
      String pool =
          inventory.disksOf(vm.name()).stream().findFirst().map(Addresses::pool).orElse(null);
      fixes.add(
          protect(vm)
              .option("pool", pool)
              .list("exclude", UncoveredDisks.excluded(context, vm))
              .to("Add it"));
    }
    fixes.add(protect(vm).list("exclude", List.of(disk.device())).to("Leave it out"));
    Finding finding =
        found
            .add(
                FindingCode.DISK_UNCOVERED,
                ScheduleSubject.vm(vm.name()),
                "its snapshots and replicas lack the disk %s, which is in no pool"
                    .formatted(disk.label()),
                fixes.getFirst())
            .asConsequence()
            .explaining(UncoveredDisks.problem(disk.device()));
    fixes.stream().skip(1).forEach(finding::or);
  }

  private static FixCommand protect(VmView vm) {
    return FixCommand.of(ProtectionOperations.PROTECT, "vm protect").operand("vm", vm.name());
  }

  private static Fix unprotect(String vm) {
    return FixCommand.of(ProtectionOperations.UNPROTECT, "vm protect")
        .operand("vm", vm)
        .word("--off")
        .to("End its protection");
  }

  private static Fix remove(String vm) {
    return FixCommand.of(VmOperations.REMOVE, "vm remove")
        .operand("vm", vm)
        .to("Unregister the VM");
  }
}
