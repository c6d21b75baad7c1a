// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.disk.DiskOperations;
import io.varve.api.doctor.DoctorOperations;
import io.varve.api.export.ExportOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.system.SubjectKind;
import io.varve.api.vm.VmOperations;
import io.varve.engine.ProblemCode;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.FailureCause.Step;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Inspection.VmFault;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.image.words.ShellWord;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.io.SystemdUnit;
import io.varve.ops.machine.UncoveredDisks;
import io.varve.ops.machine.VmResults;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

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
          deleted(vm.name(), disk);
        }
      }
    }
  }

  private void deleted(String vm, String disk) {
    List<Fix> fixes = new ArrayList<>();
    String message = "it has lost its disk " + disk;
    if (context.varve().disks().deleted(Addresses.pool(disk)).stream()
        .anyMatch(each -> each.disk().equals(disk))) {
      fixes.add(
          FixCommand.of(DiskOperations.UNDELETE, "disk undelete")
              .address(disk)
              .to("Recover it during its grace period"));
    } else {
      for (String destination : destinations(vm, disk)) {
        fixes.add(
            RestoreSource.replace(destination, vm)
                .to(
                    "Restore the VM from %s; its other disks stay as a snapshot"
                        .formatted(destination)));
      }
    }
    fixes.add(FixCommand.manual("Start the VM without it, and take a snapshot."));
    fixes.add(remove(vm));
    Finding finding =
        found
            .add(FindingCode.DISK_DELETED, ScheduleSubject.vm(vm), message, fixes.getFirst())
            .affecting(List.of(ScheduleSubject.disk(disk).argument()))
            .asCause();
    fixes.stream().skip(1).forEach(finding::or);
  }

  /// A disk's record of its replicas is deleted with it. This returns the destinations of its VM,
  /// and the local pools that have a disk of its name without a VM. The restore checks the VM's id.
  private Set<String> destinations(String vm, String disk) {
    Set<String> all = new LinkedHashSet<>();
    RestoreSource.of(found, inventory.disksOf(vm))
        .ifPresent(source -> all.add(source.destination()));
    if (!context.caller().isLimitedToPools()) {
      all.addAll(context.internals().vmDirectory().destinations(vm));
    }
    for (PoolView pool : inventory.pools()) {
      String namesake = pool.name() + disk.substring(disk.indexOf('/'));
      if (!namesake.equals(disk)
          && inventory.disks().containsKey(namesake)
          && !inventory.vmsByDisk().containsKey(namesake)
          && !found.isUnreadable(namesake)) {
        all.add(pool.name());
      }
    }
    return all;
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
        case NO_DEFINITION -> missing(fault);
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
        case IMAGE_LOST -> lostImage(fault);
        case FIRMWARE_LOST ->
            found
                .add(
                    FindingCode.FIRMWARE_LOST,
                    vm,
                    fault.problem(),
                    defineCommand(fault.vm())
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
    Fix accept = defineCommand(vm).flag("accept").to("Keep the VM as it is");
    Fix trust =
        defineCommand(vm)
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

  private static FixCommand defineCommand(String vm) {
    return FixCommand.of(VmOperations.DEFINE, "vm define").operand("vm", vm);
  }

  private Finding network(VmFault fault) {
    return found.add(
        FindingCode.NETWORK_MISSING,
        ScheduleSubject.vm(fault.vm()),
        fault.problem(),
        FixCommand.manual(fault.cure()));
  }

  private void lostImage(VmFault fault) {
    String vm = fault.vm();
    List<Fix> fixes = new ArrayList<>();
    String repository = directSource(vm);
    if (repository != null) {
      fixes.add(
          toOriginal(repository, vm)
              .to(
                  "With the VM off, write its newest backup back to its images; the other disks are"
                      + " saved first"));
    } else if (!fault.target().isEmpty()) {
      fixes.add(
          toOriginal(Addresses.pool(inventory.disksOf(vm).getFirst()), vm)
              .to(
                  "With the VM off, write @%s back to its images; the other disks are saved first"
                      .formatted(fault.target())));
    }
    fixes.add(FixCommand.manual(fault.cure()));
    Finding finding =
        found
            .add(
                FindingCode.DISK_DELETED, ScheduleSubject.vm(vm), fault.problem(), fixes.getFirst())
            .asCause()
            .asConsequence();
    fixes.stream().skip(1).forEach(finding::or);
  }

  /// The repository with the newest direct backup of a VM; null if it has none.
  private @Nullable String directSource(String vm) {
    return context
        .internals()
        .mirrors()
        .settings(vm)
        .filter(Mirrors.Settings::direct)
        .flatMap(_ -> RestoreSource.of(found, inventory.disksOf(vm)))
        .map(RestoreSource::destination)
        .orElse(null);
  }

  /// @param pool of the VM's mirrors, or a repository
  private static FixCommand toOriginal(String pool, String vm) {
    return FixCommand.of(RestoreOperations.RESTORE, "vm restore")
        .operand("source", pool + "/" + vm)
        .flag("toOriginal");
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
                    .option("forgetDisk", fault.target())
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
    return define(fault.vm())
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

  /// Empty if it would not help.
  private Optional<FixCommand> define(String vm) {
    return !found.isBlocked(ScheduleSubject.vm(vm)) && context.internals().rollbacks().canDefine(vm)
        ? Optional.of(defineCommand(vm))
        : Optional.empty();
  }

  /// Its own disks may be newer than its mirrors, so the first fix uses those only if the images
  /// are gone.
  private void missingWithMirrors(VmFault fault) {
    String vm = fault.vm();
    List<String> mirrors = inventory.disksOf(vm);
    Optional<FixCommand> define = define(vm);
    Fix continuation = continuation(vm);
    boolean hasSuccessor = continuation.command() != null;
    List<Fix> fixes = new ArrayList<>(List.of(continuation));
    define
        .map(command ->
            command.to(
                "Define it on its mirrors, which discards the writes since its last snapshot"))
        .ifPresent(fixes::add);
    String repository = directSource(vm);
    RestoreSource.of(found, mirrors)
        .filter(_ -> repository == null)
        .map(source ->
            source
                .replace(vm)
                .to(
                    "Restore it into the pool, which discards any later writes; "
                        + source.describe()))
        .ifPresent(fixes::add);
    if (!mirrors.isEmpty()) {
      boolean first =
          !hasSuccessor
              && (define.isPresent() || repository != null)
              && mirrors.stream().allMatch(this::isImageDeleted);
      fixes.add(
          first ? 0 : fixes.size(),
          toOriginal(repository != null ? repository : Addresses.pool(mirrors.getFirst()), vm)
              .to(
                  "Unless its images were only moved or unmounted, restore it to their paths,"
                      + " without the writes since its last snapshot"));
    }
    if (!hasSuccessor) {
      fixes.add(unprotect(vm));
    }
    Finding finding =
        found
            .add(
                FindingCode.DOMAIN_MISSING,
                ScheduleSubject.vm(vm),
                fault.problem(),
                fixes.getFirst())
            .asCause()
            .asConsequence();
    fixes.stream().skip(1).forEach(finding::or);
  }

  /// Also true for a medium, which has no writes to lose.
  private boolean isImageDeleted(String mirror) {
    Mirrors.Contents pool = context.internals().mirrors().contents(Addresses.pool(mirror));
    String image = pool.sources().getOrDefault(mirror, "");
    return pool.media().contains(mirror)
        || (image.startsWith("/") && !image.startsWith("/dev/") && Files.notExists(Path.of(image)));
  }

  /// A domain of the same name cannot continue the history once it has its own.
  private Fix continuation(String vm) {
    Set<String> addresses =
        inventory.vms().stream()
            .filter(each -> each.name().equals(vm))
            .map(VmView::address)
            .collect(Collectors.toSet());
    return inventory.vms().stream()
        .filter(each -> !each.name().equals(vm) && addresses.contains(each.address()))
        .findFirst()
        .map(other ->
            FixCommand.of(ProtectionOperations.UNPROTECT, "vm protect")
                .operand("vm", vm)
                .word("--off")
                .to(
                    "The domain of that name is VM '%s' now. End this one's protection; its snapshots stay"
                        .formatted(other.name())))
        .orElseGet(() ->
            FixCommand.manual(
                "If its disks still exist, define it on them with your own tool. To continue its history with a domain of that name on other disks: varve vm protect %s --leave-disks"
                    .formatted(vm)));
  }

  private void missing(VmFault fault) {
    String vm = fault.vm();
    if (context.internals().mirrors().settings(vm).isPresent()) {
      missingWithMirrors(fault);
      return;
    }
    Finding finding =
        found
            .add(
                FindingCode.DOMAIN_MISSING,
                ScheduleSubject.vm(vm),
                fault.problem(),
                define(vm)
                    .map(command -> command.to("Define it again, on its present disks"))
                    .orElseGet(() ->
                        FixCommand.manual(
                            "If another domain has its name, 'varve vm define %s' shows how to proceed. Otherwise define it with 'virsh define', from a copy of its definition."
                                .formatted(vm))))
            .asCause()
            .asConsequence();
    RestoreSource.of(found, inventory.disksOf(vm))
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
    Optional<Mirrors.Settings> mirrors = context.internals().mirrors().settings(vm.name());
    boolean direct = mirrors.filter(Mirrors.Settings::direct).isPresent();
    String named =
        (one ? "disk " : "disks ")
            + Findings.some(disks.stream().map(ExcludedDisk::label).toList());
    List<Fix> fixes = new ArrayList<>();
    if (VmAddresses.isLibvirt(vm.address())
        && vm.disks().stream().anyMatch(each -> devices.contains(each.device()))) {
      String pool =
          inventory.disksOf(vm.name()).stream().findFirst().map(Addresses::pool).orElse(null);
      String purpose =
          direct ? "Back %s up" : mirrors.isPresent() ? "Mirror %s" : "Move %s into the pool";
      fixes.add(protect(vm.name()).option("pool", pool).to(purpose.formatted(one ? "it" : "them")));
    }
    fixes.add(
        protect(vm.name()).list("exclude", devices).to(one ? "Leave it out" : "Leave them out"));
    Finding finding =
        found
            .add(
                FindingCode.DISK_UNCOVERED,
                ScheduleSubject.vm(vm.name()),
                direct
                    ? "its backups lack the " + named
                    : "its snapshots and their copies lack the %s, which %s in no pool"
                        .formatted(named, one ? "is" : "are"),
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

  private static Fix remove(String vm) {
    return FixCommand.of(VmOperations.REMOVE, "vm remove")
        .operand("vm", vm)
        .to("Unregister the VM");
  }
}
