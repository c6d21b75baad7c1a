// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.BusyException;
import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.Disks;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.guard.StartRecords;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmNames;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.protection.replication.source.FollowFiles;
import io.varve.engine.internal.protection.restore.BootTestLabels;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmDirectory.DiskVeto;
import io.varve.engine.view.VmDirectory.DueRename;
import io.varve.engine.vm.ManagedSave;
import io.varve.engine.vm.StoredVm;
import io.varve.engine.vm.VmException;
import io.varve.engine.vm.VmGoneException;
import io.varve.engine.vm.VmIdentity;
import io.varve.engine.vm.VmState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Renames a VM: its domain, then its disks, and its record last. Each step is atomic and is
/// skipped if it is done, so an interrupted rename can be repeated.
public record VmRenamer(
    Context context,
    OperationRunner operations,
    VmConnector connector,
    VmDisks machines,
    Disks disks) {

  VmNames names() {
    return new VmNames(context, connector);
  }

  void rename(String vm, String newName, DiskVeto veto) throws IOException {
    connector.catalog().requireListed(vm);
    run(vm, connector.catalog().id(vm).orElse(null), newName, true, veto);
  }

  void follow(DueRename due, DiskVeto veto) throws IOException {
    run(due.name(), due.vm(), due.newName(), false, veto);
  }

  private void run(String vm, @Nullable UUID id, String newName, boolean withDomain, DiskVeto veto)
      throws IOException {
    VmCatalog catalog = connector.catalog();
    catalog.require(vm).requireIntact();
    catalog.requireComplete(vm);
    // Journal entries refer to a VM by its name.
    machines.requireFinished(vm);
    if (id == null || addresses(vm).isEmpty()) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '" + vm + "' has no known disk in a pool",
          "Run 'varve vm remove " + vm + "', and add it under the new name.");
    }

    OperationRunner locks = operations.includingMirrors();
    boolean defined =
        locks.onDisks(
            addresses(vm),
            found -> {
              requirePossible(vm, id, newName, found);
              return updateDomain(catalog.require(vm), newName, withDomain);
            });
    context.step("vm-record", "disks");
    try {
      List<String> kept = renameDisks(catalog.require(vm), newName, veto);
      locks.onDisks(
          addresses(vm),
          found -> {
            requirePossible(vm, id, newName, found);
            return renameRecord(vm, newName, found);
          });
      kept.forEach(context.config().progress()::warning);
    } catch (IOException | VarveException e) {
      if (catalog.id(newName).equals(Optional.of(id)) && catalog.id(vm).isEmpty()) {
        // Another request has seen the domain's new name, and has completed the rename.
        return;
      }
      if (withDomain && defined) {
        context
            .config()
            .progress()
            .warning(
                "the domain is now '%s'; the VM and its disks follow once this failure is resolved"
                    .formatted(newName));
      }
      throw e;
    }
    if (defined) {
      new StartRecords(context, connector).publish(newName);
    }
  }

  private List<DiskAddress> addresses(String vm) throws IOException {
    return new VmMembership(context)
        .of(connector.catalog().require(vm)).disks().stream()
            .map(disk -> DiskAddress.parse(disk).diskOnly())
            .distinct()
            .toList();
  }

  private void requirePossible(String vm, UUID id, String newName, List<ResolvedDisk> found)
      throws IOException {
    if (!connector.catalog().id(vm).equals(Optional.of(id)) || machines.hasIntents(vm)) {
      throw new BusyException(
          ProblemCode.BUSY, "another operation is changing VM '" + vm + "'", "Try again.");
    }
    names().requireFree(newName);
    for (ResolvedDisk disk : found) {
      RestoreRow.requireComplete(context, disk.disk());
      if (ClusterRow.isShared(context, disk.poolDir())) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '" + vm + "' has a disk in a shared pool, and the other hosts use its name",
            "Run 'varve vm remove " + vm + "', and add it under the new name.");
      }
    }
  }

  /// Returns true if the VM has a domain.
  private boolean updateDomain(RegisteredVm vm, String newName, boolean rename) throws IOException {
    if (!vm.hasDefinition()) {
      return false;
    }
    try (VmSession session = connector.hypervisor(vm.name())) {
      VmIdentity identity = session.vm().identity();
      if (!rename || identity == null || VmNames.of(identity.name()).equals(newName)) {
        return true;
      }
      requireFreeDomainName(vm, newName);
      stoppedDomain(session).rename(newName);
    } catch (VmGoneException _) {
      if (rename) {
        requireFreeDomainName(vm, newName);
      }
      names().setMissingDomain(vm, newName);
      return false;
    }
    context.step("vm-record", "domain");
    // This also records the domain's new name.
    try (VmSession session = connector.hypervisor(vm.name())) {
      connector.catalog().paths().addFiles(vm.name(), session.vm().files());
    }
    return true;
  }

  private static void requireFreeDomainName(RegisteredVm vm, String name) throws VmException {
    if (VmConnector.isTaken(VmConnector.addressBeside(vm.guestAddress(), name))) {
      throw new AlreadyExistsException(
          ProblemCode.VM_EXISTS,
          "libvirt already has a domain '%s'".formatted(name),
          "Choose another name.");
    }
  }

  private static StoredVm stoppedDomain(VmSession session) throws VmException {
    StoredVm stored = session.vm().stored();
    if (stored == null || session.vm().state() != VmState.OFF) {
      throw new RefusedException(
          ProblemCode.VM_RUNS,
          "VM '%s' is running, and libvirt renames only a domain that is off"
              .formatted(session.name()),
          "Shut it down first: varve vm stop " + session.name());
    }
    ManagedSave saved = session.vm().managedSave();
    if (saved != null) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "VM '%s' has a managed save, which libvirt cannot rename".formatted(session.name()),
          "Start it, and shut it down: " + saved.startCommand());
    }
    return stored;
  }

  /// Renames the disks `VM` and `VM-*`, also those that a revert may attach again. Returns a
  /// warning for each one that keeps its name.
  private List<String> renameDisks(RegisteredVm vm, String newName, DiskVeto veto)
      throws IOException {
    List<String> kept = new ArrayList<>();
    List<DiskAddress> all = new ArrayList<>(addresses(vm.name()));
    Predicate<UUID> own = id -> vm.recordedDisks().stream().anyMatch(it -> id.equals(it.id()));
    for (String former : new VmMembership(context).formerDisks(vm, own)) {
      all.add(DiskAddress.parseDisk(former));
    }
    for (DiskAddress address : all) {
      ResolvedDisk disk = new Resolver(context).disk(address);
      String name = disk.disk().name();
      // An interrupted rename of `web` to `web-old` has left a disk that fits both names.
      boolean done = isNamedAfter(name, newName) && newName.length() > vm.name().length();
      if (done || !isNamedAfter(name, vm.name())) {
        continue;
      }
      String wanted = Names.withSuffix(newName, name.substring(vm.name().length()));
      String obstacle =
          obstacle(vm, disk)
              .or(() -> veto.against(disk.address(), disk.poolDir().row().name() + "/" + wanted))
              .orElse(null);
      if (obstacle == null) {
        try {
          disks.rename(DiskAddress.parse(disk.address()), wanted);
        } catch (AlreadyExistsException | RefusedException | BusyException | DamagedException e) {
          obstacle = e.reason();
        }
      }
      if (obstacle != null) {
        kept.add(
            "disk %1$s keeps its name: %2$s. To rename it later: varve disk rename %1$s %3$s"
                .formatted(disk.address(), obstacle, wanted));
      }
    }
    return kept;
  }

  private static boolean isNamedAfter(String disk, String vm) {
    return disk.equals(vm) || disk.startsWith(vm + "-");
  }

  private Optional<String> obstacle(RegisteredVm vm, ResolvedDisk disk) throws IOException {
    if (vm.isServed() || hasExport(vm, disk)) {
      return Optional.of("the guest requests it from varve serve by that name");
    }
    return new VmMembership(context)
        .vmsOf(disk.disk().id()).stream()
            .filter(other -> !other.equals(vm.name()))
            .findFirst()
            .map("VM '%s' has it too"::formatted);
  }

  private boolean hasExport(RegisteredVm vm, ResolvedDisk disk) throws IOException {
    try (VmSession session = connector.hypervisor(vm)) {
      return session.vm().served().stream()
          .map(each -> each.name().replaceFirst("@.*", ""))
          .anyMatch(List.of(disk.address(), disk.disk().name())::contains);
    } catch (VmGoneException _) {
      return false;
    }
  }

  /// Settings get the VM's id before the rename, and their new label after it. If that is
  /// interrupted, the next upkeep corrects the labels that it uses.
  private boolean renameRecord(String vm, String newName, List<ResolvedDisk> found)
      throws IOException {
    BootTestLabels bootTests = new BootTestLabels(context);
    new FollowFiles(context.config().home()).bindVms(connector.catalog());
    bootTests.updateSchedules();

    names().rename(vm, newName);
    connector.view().invalidate(vm);
    connector.view().invalidate(newName);

    context.step("vm-record", "relabel");
    new FollowFiles(context.config().home()).bindVms(connector.catalog());
    bootTests.updateSchedules();
    for (ResolvedDisk disk : found) {
      bootTests.relabelResults(disk.disk(), vm, newName);
      relabelSnapshots(disk.disk(), vm, newName);
    }
    return true;
  }

  private void relabelSnapshots(DiskRow disk, String vm, String newName) {
    context.write(tx -> {
      RowTable<RemarkRow> remarks = RemarkRow.ROWS.in(tx, disk.pool());
      for (RemarkRow row : remarks.list()) {
        if (row.disk().equals(disk.id()) && row.mark().vm().equals(vm)) {
          remarks.put(row.withMark(row.mark().withVm(newName)));
        }
      }
    });
  }
}
