// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Schedules;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.protection.replication.source.FollowFiles;
import io.varve.engine.internal.protection.restore.BootTestLabels;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.text.Names;
import io.varve.engine.view.VmDirectory;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/// Implements [VmDirectory].
public final class VmDirectoryImpl implements VmDirectory {
  private final Context context;
  private final OperationRunner operations;
  private final VmDisks machines;
  private final VmCatalog catalog;
  private final VmMembership membership;
  private final VmProtection protection;
  private final Schedules schedules;

  public VmDirectoryImpl(
      Context context,
      OperationRunner operations,
      VmDisks machines,
      VmProtection protection,
      Schedules schedules) {
    this.schedules = schedules;
    this.protection = protection;
    this.context = context;
    this.operations = operations;
    this.machines = machines;
    this.catalog = new VmCatalog(context);
    this.membership = new VmMembership(context);
  }

  @Override
  public List<Listing> list() {
    return Problems.reading(() -> catalog.listed().stream().map(membership::of).toList());
  }

  @Override
  public Optional<Listing> find(String vm) {
    return Problems.reading(() -> catalog.findListed(vm).map(membership::of));
  }

  @Override
  public Optional<UUID> id(String vm) {
    return Problems.guard(() -> catalog.isVisible(vm) ? catalog.id(vm) : Optional.empty());
  }

  @Override
  public Optional<Guest> guest(String vm) {
    return Problems.guard(() -> catalog.find(vm))
        .filter(found -> !found.isDamaged() && found.hasDefinition())
        .map(found -> new Guest(found.guestAddress(), found.id()));
  }

  @Override
  public Map<UUID, String> detachedDisks(String vm) {
    return Problems.guard(() -> membership.detached(vm));
  }

  @Override
  public void forgetDisk(String vm, String disk) {
    Problems.guard(() -> {
      protection.release(vm, new Resolver(context).disk(DiskAddress.parse(disk).diskOnly()));
      membership.forgetDisk(vm, disk);
      return true;
    });
  }

  @Override
  public List<String> vmsOf(UUID disk) {
    return Problems.guard(() -> membership.vmsOf(disk));
  }

  @Override
  public List<String> protection(String vm, List<DiskAddress> disks) {
    Resolver resolver = new Resolver(context);
    List<ResolvedDisk> existing =
        disks.stream()
            .filter(disk -> disk.snapshot() == null && resolver.idOf(disk.toString()).isPresent())
            .map(resolver::disk)
            .toList();
    return Problems.guard(() -> protection.parts(vm, existing));
  }

  @Override
  public List<String> destinations(String vm) {
    return Problems.guard(() -> protection.destinations(vm));
  }

  @Override
  public List<Suspended> suspended() {
    return Problems.guard(() -> {
      List<Suspended> all = new ArrayList<>();
      for (RemovedVms.Removed vm : new RemovedVms(context).all()) {
        List<String> parts = protection.parts(vm.name(), List.of());
        if (!parts.isEmpty()) {
          Listing listing = membership.of(new RegisteredVm(vm.name(), "", null, null, vm::disks));
          all.add(new Suspended(vm.name(), vm.id(), parts, listing.disks()));
        }
      }
      return all;
    });
  }

  @Override
  public void endSuspended(String vm) {
    Problems.guard(() -> {
      if (suspended().stream().anyMatch(each -> each.name().equals(vm))) {
        catalog.requirePools(vm);
        protection.end(vm, List.of());
        if (catalog.hasSchedule(vm)) {
          schedules.remove(new ScheduleSubject(ScheduleSubject.Kind.VM, vm));
        }
        catalog.forget(vm);
      }
      return true;
    });
  }

  @Override
  public void rename(String vm, String newName) {
    Names.check("VM", newName);
    Problems.guard(() -> {
      catalog.requireListed(vm);
      catalog.require(vm).requireIntact();
      catalog.requireComplete(vm);
      // Journal entries refer to a VM by its name.
      machines.requireFinished(vm);
      List<DiskAddress> disks =
          membership.of(catalog.require(vm)).disks().stream()
              .map(disk -> DiskAddress.parse(disk).diskOnly())
              .distinct()
              .toList();
      if (disks.isEmpty() || catalog.id(vm).isEmpty()) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '" + vm + "' has no known disk in a pool",
            "Run 'varve vm remove " + vm + "', and add it under the new name.");
      }
      return operations
          .includingMirrors()
          .onDisks(disks, found -> renameLocked(vm, newName, found));
    });
  }

  /// Settings get the VM's id before the rename, and their new label after it. If that is
  /// interrupted, the next upkeep corrects the labels that it uses.
  private boolean renameLocked(String vm, String newName, List<ResolvedDisk> disks)
      throws IOException {
    catalog.require(vm);
    if (machines.hasIntents(vm)) {
      throw new BusyException(
          ProblemCode.BUSY, "an operation on VM '" + vm + "' is unfinished", "Try again.");
    }
    for (ResolvedDisk disk : disks) {
      RestoreRow.requireComplete(context, disk.disk());
      if (ClusterRow.isShared(context, disk.poolDir())) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '" + vm + "' has a disk in a shared pool, and the other hosts use its name",
            "Run 'varve vm remove " + vm + "', and add it under the new name.");
      }
    }
    BootTestLabels bootTests = new BootTestLabels(context);
    new FollowFiles(context.config().home()).bindVms(catalog);
    bootTests.updateSchedules();

    catalog.rename(vm, newName);

    context.step("vm-record", "relabel");
    new FollowFiles(context.config().home()).bindVms(catalog);
    bootTests.updateSchedules();
    for (ResolvedDisk disk : disks) {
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
