// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.health;

import io.varve.api.disk.DiskOperations;
import io.varve.api.protection.ProtectionOperations;
import io.varve.api.recovery.RestoreOperations;
import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import io.varve.api.vm.VmOperations;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.model.VmView;
import io.varve.engine.view.Inspection.VmFault;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/// Reports a VM that has lost its domain, a disk or an image, with the ways to get that back.
record LostVmChecks(OperationContext context, Inventory inventory, Findings found) {
  /// A disk that is in use cannot be deleted, so a running VM had given it up.
  ///
  /// @param active the running VMs
  void deletedDisks(Set<String> active) {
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

  void lostImage(VmFault fault) {
    String vm = fault.vm();
    List<Fix> fixes = new ArrayList<>();
    String repository = new DirectChecks(context, inventory, found).repositoryOf(vm);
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

  /// @param pool of the VM's mirrors, or a repository
  private static FixCommand toOriginal(String pool, String vm) {
    return FixCommand.of(RestoreOperations.RESTORE, "vm restore")
        .operand("source", pool + "/" + vm)
        .flag("toOriginal");
  }

  /// Empty if it would not help.
  Optional<FixCommand> define(String vm) {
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
    String repository = new DirectChecks(context, inventory, found).repositoryOf(vm);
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
      fixes.add(VmChecks.unprotect(vm));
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

  void missing(VmFault fault) {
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
    finding.or(VmChecks.unprotect(vm));
  }

  static FixCommand defineCommand(String vm) {
    return FixCommand.of(VmOperations.DEFINE, "vm define").operand("vm", vm);
  }

  private static Fix remove(String vm) {
    return FixCommand.of(VmOperations.REMOVE, "vm remove")
        .operand("vm", vm)
        .to("Unregister the VM");
  }
}
