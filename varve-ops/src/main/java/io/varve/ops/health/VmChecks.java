// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.doctor.DoctorOperations;
import io.varve.api.export.ExportOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Inspection.VmFault;
import io.varve.engine.view.VmDirectory;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.StorageDriver;
import io.varve.ops.io.SystemdUnit;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.machine.VmResults;
import io.varve.ops.pool.RecordsPool;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/// Whether each VM exists, would start on its own disks, and has all of them protected.
final class VmChecks {
  private final OperationContext context;
  private final Inventory inventory;
  private final Findings found;
  private final ProtectionIndex protection;
  private final LostVmChecks lost;
  private final Set<String> active;

  VmChecks(OperationContext context, Inventory inventory, Findings found) {
    this.context = context;
    this.inventory = inventory;
    this.found = found;
    this.protection = new ProtectionIndex(inventory);
    this.lost = new LostVmChecks(context, inventory, found);
    this.active =
        inventory.vms().stream()
            .filter(VmResults::isActive)
            .map(VmView::name)
            .collect(Collectors.toSet());
  }

  void deletedDisks() {
    lost.deletedDisks(active);
  }

  void definitions() {
    Map<List<Object>, Finding> shared = new HashMap<>();
    for (VmFault fault :
        context.internals().inspection().vms(local()).stream()
            .sorted(Comparator.comparing(VmFault::kind))
            .filter(this::matters)
            .toList()) {
      ScheduleSubject vm = ScheduleSubject.vm(fault.vm());
      switch (fault.kind()) {
        case HYPERVISOR_UNREACHABLE, SERVER_DOWN ->
            shared
                .computeIfAbsent(List.of(fault.kind(), fault.target()), _ -> service(fault))
                .affecting(inventory.withDependents(vm));
        case NO_DEFINITION -> lost.missing(fault);
        case FOREIGN_SNAPSHOT, FOREIGN_OVERLAY, DISPLACED, CHAIN_CHANGED, STORAGE_POOL ->
            new DriftChecks(inventory, found).add(fault, active.contains(fault.vm()));
        case MEDIUM_MISSING ->
            found
                .add(
                    FindingCode.DEFINITION_WRONG,
                    vm,
                    fault.problem(),
                    FixCommand.manual(fault.cure()))
                .asConsequence();
        case NETWORK_MISSING -> network(fault);
        case NETWORK_INACTIVE -> network(fault).advice();
        case ITEMS_WITHHELD -> withheld(fault);
        case MINOR_ITEMS_WITHHELD -> withheld(fault).advice();
        case IMAGE_LOST -> lost.lostImage(fault);
        case FIRMWARE_LOST ->
            found
                .add(
                    FindingCode.FIRMWARE_LOST,
                    vm,
                    fault.problem(),
                    LostVmChecks.defineCommand(fault.vm())
                        .to("With the VM off, copy that state back from the newest snapshot"))
                .asCause()
                .asConsequence();
        case OUTDATED_DEFINITION ->
            found
                .add(
                    FindingCode.DEFINITION_OUTDATED,
                    vm,
                    fault.problem(),
                    FixCommand.doctor(fault.target()).flag("fix").to("Correct it"))
                .asCause()
                .asConsequence();
        case WRONG_DEFINITION, NOT_ATTACHED, DEFINITIONS_DIFFER ->
            found
                .add(FindingCode.DEFINITION_WRONG, vm, fault.problem(), correction(fault))
                .asCause()
                .asConsequence();
        case DISK_DETACHED -> detached(fault);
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

  private Finding withheld(VmFault fault) {
    String vm = fault.vm();
    Fix accept = LostVmChecks.defineCommand(vm).flag("accept").to("Keep the VM as it is");
    Fix trust =
        LostVmChecks.defineCommand(vm)
            .flag("trustDefinition")
            .to("If you trust what --list shows in full, add it");
    List<Fix> fixes = new ArrayList<>();
    // A display returns to the network only if it has its password by then.
    if (!fault.cure().isEmpty()) {
      fixes.add(FixCommand.manual(fault.cure()));
    }
    if (fault.target().equals(VmFault.APPLICABLE)) {
      fixes.add(trust);
    }
    fixes.add(accept);
    Finding finding =
        found.add(
            FindingCode.DEFINITION_WITHHELD,
            ScheduleSubject.vm(vm),
            fault.problem(),
            fixes.removeFirst());
    fixes.forEach(finding::or);
    return finding;
  }

  private Finding network(VmFault fault) {
    return found.add(
        FindingCode.NETWORK_MISSING,
        ScheduleSubject.vm(fault.vm()),
        fault.problem(),
        FixCommand.manual(fault.cure()));
  }

  /// It can stay for long, so it hides the VM's other problems only while it causes them: until a
  /// snapshot lacks the disk, and if no disk is left.
  private void detached(VmFault fault) {
    ScheduleSubject disk = ScheduleSubject.disk(fault.target());
    Finding finding =
        found
            .add(
                FindingCode.DEFINITION_WRONG,
                ScheduleSubject.vm(fault.vm()),
                fault.problem(),
                correction(fault))
            .or(
                protect(fault.vm())
                    .option("forgetDisk", RecordsPool.display(fault.target()))
                    .to("Accept its removal; the disk stays, and its backups can expire"))
            .affecting(List.of(disk.argument()))
            .covering((on, cause) -> cause.step() == Step.REPLICATION && disk.equals(on))
            .asConsequence();
    if (inventory.disksOf(fault.vm()).contains(fault.target())
        || inventory.vms().stream()
            .anyMatch(vm -> vm.name().equals(fault.vm()) && VmResults.disksInPools(vm).isEmpty())) {
      finding.asCause();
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
      case HYPERVISOR_UNREACHABLE, OUTDATED_DEFINITION, WRONG_DEFINITION, NOT_ATTACHED -> true;
      case SERVER_DOWN -> active.contains(fault.vm()) || isProtected(fault.vm());
      case NO_DEFINITION,
          DEFINITIONS_DIFFER,
          DISK_DETACHED,
          MEDIUM_MISSING,
          IMAGE_LOST,
          FIRMWARE_LOST ->
          isProtected(fault.vm());
      case FOREIGN_SNAPSHOT, FOREIGN_OVERLAY, DISPLACED, CHAIN_CHANGED -> true;
      case NETWORK_MISSING, NETWORK_INACTIVE, ITEMS_WITHHELD, MINOR_ITEMS_WITHHELD -> true;
      case START_HAZARD, STORAGE_POOL -> !context.caller().isLimitedToPools();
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
        .covering((on, cause) -> on == null && cause.is(ProblemCode.VM_REFUSED));
  }

  private Fix startServer(String folder) {
    try {
      return SystemdUnit.SERVER.existsFor(context.home())
          ? FixCommand.shell("systemctl restart " + SystemdUnit.SERVER.unit()).to("Start it")
          : FixCommand.shell("varve serve")
              .word("--listen")
              .word(folder)
              .to("Start it, with the other options that it had");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private Fix correction(VmFault fault) {
    if (fault.kind() == VmFault.Kind.NOT_ATTACHED) {
      return FixCommand.of(ExportOperations.ATTACH, "attach")
          .operand("disk", fault.target())
          .to("Attach it");
    }
    return lost.define(fault.vm())
        .map(command -> command.to("Point the definition at the VM's disks"))
        .or(() -> addDevice(fault))
        .orElseGet(() -> FixCommand.manual(fault.cure()));
  }

  /// The command looks the file up, because each snapshot changes it.
  private Optional<Fix> addDevice(VmFault fault) {
    return inventory.vms().stream()
        .filter(vm -> vm.name().equals(fault.vm()) && VmAddresses.isLibvirt(vm.address()))
        .flatMap(vm ->
            vm.disks().stream()
                .filter(each -> each.disk() != null && each.device().equals(fault.target()))
                .map(each ->
                    "%s \"$(varve disk path %s)\" %s --config --subdriver qcow2"
                        .formatted(
                            VmAddresses.virsh(vm.address(), "attach-disk"),
                            each.disk(),
                            ShellWord.of(each.device()))))
        .findFirst()
        .map(line -> FixCommand.shell(line).to("Unless the disk is temporary, add it"));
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
                        .after("Remove the cause")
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
                  "To resume it: varve vm add %s --libvirt DOMAIN, or --qmp SOCKET"
                      .formatted(vm.name())))
          .or(unprotect(vm.name()))
          .advice();
    }
    // Such a caller cannot tell a disk in a hidden pool from one in no pool.
    for (VmView vm : context.caller().isLimitedToPools() ? List.<VmView>of() : local()) {
      if (isProtected(vm.name())) {
        uncovered(vm, UncoveredDisks.all(vm));
      }
    }
  }

  /// One finding, because `vm protect` needs a decision for all of them.
  private void uncovered(VmView vm, List<ExcludedDisk> disks) {
    if (disks.isEmpty()) {
      return;
    }
    List<String> devices = disks.stream().map(ExcludedDisk::device).toList();
    boolean one = disks.size() == 1;
    StorageDriver storage = context.storage(vm.name());
    String named =
        (one ? "disk " : "disks ")
            + Findings.some(disks.stream().map(ExcludedDisk::label).toList());
    List<Fix> fixes = new ArrayList<>();
    if (VmAddresses.isLibvirt(vm.address())
        && vm.disks().stream().anyMatch(each -> devices.contains(each.device()))) {
      String pool =
          inventory.disksOf(vm.name()).stream().findFirst().map(Addresses::pool).orElse(null);
      fixes.add(protect(vm.name()).option("pool", pool).to(storage.describeCovering(one)));
    }
    fixes.add(
        protect(vm.name()).list("exclude", devices).to(one ? "Leave it out" : "Leave them out"));
    Finding finding =
        found
            .add(
                FindingCode.DISK_UNCOVERED,
                ScheduleSubject.vm(vm.name()),
                storage.describeUncovered(named, one),
                fixes.getFirst())
            .asConsequence();
    finding.covering(Step.UNCOVERED_DISK);
    fixes.stream().skip(1).forEach(finding::or);
  }

  private static FixCommand protect(String vm) {
    return FixCommand.of(ProtectionOperations.PROTECT, "vm protect").operand("vm", vm);
  }

  static Fix unprotect(String vm) {
    return FixCommand.of(ProtectionOperations.UNPROTECT, "vm protect")
        .operand("vm", vm)
        .word("--off")
        .to("End its protection");
  }
}
