// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.Schedules;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.PredecessorRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.text.Names;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.StoredExclusions;
import io.varve.engine.view.VmDirectory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/// Implements [VmDirectory].
public final class VmDirectoryImpl implements VmDirectory {
  private final Context context;
  private final VmRenamer renamer;
  private final VmCatalog catalog;
  private final VmMembership membership;
  private final VmProtection protection;
  private final Schedules schedules;

  public VmDirectoryImpl(
      Context context, VmRenamer renamer, VmProtection protection, Schedules schedules) {
    this.schedules = schedules;
    this.protection = protection;
    this.context = context;
    this.renamer = renamer;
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
  public boolean isTaken(UUID id) {
    return Problems.guard(() -> catalog.listedName(id)).isPresent();
  }

  /// The id changes last, so that an interrupted call is repeated.
  @Override
  public void continueHistory(String vm, Map<String, String> disks, History history) {
    Problems.guard(() -> {
      catalog.requireComplete(vm);
      disks.forEach((device, address) -> {
        DiskRow disk = new Resolver(context).disk(DiskAddress.parseDisk(address)).disk();
        GenerationRow.raise(context, disk, history.generation() + 1, false);
        Optional.ofNullable(history.disks().get(device))
            .ifPresent(id -> PredecessorRow.add(context, disk, List.of(id)));
      });
      Path home = context.config().home();
      List<Mirrors.Exclusion> excluded =
          new StoredExclusions(home, catalog.id(vm).orElseThrow()).read();
      if (!excluded.isEmpty()) {
        new StoredExclusions(home, history.vm()).write(excluded);
      }
      catalog.publisher().changeId(vm, history.vm());
      return true;
    });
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
  public NameCheck checkNames(List<String> near, Set<UUID> skipped) {
    return Problems.guard(() -> renamer.names().check(near, skipped));
  }

  @Override
  public void rename(DueRename due, DiskVeto veto) {
    Problems.guard(() -> {
      renamer.follow(due, veto);
      return true;
    });
  }

  @Override
  public void rename(String vm, String newName, DiskVeto veto) {
    Names.check("VM", newName);
    Problems.guard(() -> {
      renamer.rename(vm, newName, veto);
      return true;
    });
  }
}
