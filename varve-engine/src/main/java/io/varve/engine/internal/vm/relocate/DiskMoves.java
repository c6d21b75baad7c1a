// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.Relocation;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Moves disks to another pool, one family after the other. All are checked before the first moves.
final class DiskMoves {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final VmDisks vmDisks;
  private final MoveFamily operation;
  private final String pool;
  private final boolean withClones;
  private final boolean dryRun;

  DiskMoves(
      Context context,
      Journal journal,
      Resolver resolver,
      OperationRunner operations,
      VmConnector connector,
      VmDisks vmDisks,
      String pool,
      boolean withClones,
      boolean dryRun) {
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.connector = connector;
    this.vmDisks = vmDisks;
    this.operation = new MoveFamily(context, journal, connector);
    this.pool = pool;
    this.withClones = withClones;
    this.dryRun = dryRun;
  }

  Relocation moveVm(String vm) throws IOException {
    connector.catalog().requireListed(vm);
    PoolDirectory to = RelocationsImpl.virtualPool(resolver, pool);
    recover(to);
    RelocationsImpl.requireFinished(vmDisks, vm, dryRun);
    Machine machine = dryRun ? vmDisks.look(vm) : vmDisks.of(vm);
    return move(vm, machine.found(), to, machine.excluded());
  }

  Relocation moveDisk(DiskAddress address) throws IOException {
    PoolDirectory to = RelocationsImpl.virtualPool(resolver, pool);
    boolean interrupted = recover(to);
    ResolvedDisk found;
    try {
      found = resolver.disk(DiskAddress.parseDisk(address.toString()));
    } catch (NotFoundException e) {
      if (!interrupted) {
        throw e;
      }
      found = resolver.disk(DiskAddress.disk(pool, address.disk()));
    }
    return move(null, List.of(found), to, List.of());
  }

  /// Returns true if a move to that pool was interrupted.
  private boolean recover(PoolDirectory to) throws IOException {
    List<PoolDirectory> poolDirs =
        context.respondingPools().stream().map(PoolDirectory::new).toList();
    return !dryRun && operation.recoverMovesTo(to, poolDirs);
  }

  private Relocation move(
      @Nullable String vm, List<ResolvedDisk> named, PoolDirectory to, List<ExcludedDisk> excluded)
      throws IOException {
    Set<UUID> wanted = named.stream().map(found -> found.disk().id()).collect(Collectors.toSet());
    Set<String> notes = new LinkedHashSet<>();
    Map<UUID, ResolvedDisk> families = new LinkedHashMap<>();
    for (ResolvedDisk found : named) {
      if (found.poolDir().row().id().equals(to.row().id())) {
        notes.add("%s is already in pool %s".formatted(found.disk().name(), pool));
      } else {
        families.putIfAbsent(found.disk().family(), found);
        if (new MovedSchedules(context, to).needed(found.disk()) == null) {
          noteSchedule(found.poolDir(), notes);
        } else {
          notes.add("the VM keeps a copy of the schedule of pool " + found.poolDir().row().name());
        }
      }
    }
    List<Relocation.Disk> disks = new ArrayList<>();
    for (ResolvedDisk found : families.values()) {
      disks.addAll(
          new MovePlan(context, resolver, operations, connector, found, to)
              .check(wanted, withClones));
    }
    requirePossible(disks, to, notes);
    VmMembership membership = new VmMembership(context);

    for (Relocation.Disk disk : disks) {
      for (String name :
          membership.vmsOf(resolver.disk(DiskAddress.parse(disk.from())).disk().id())) {
        if (!name.equals(vm)) {
          notes.add("disk %s belongs to VM '%s'".formatted(disk.from(), name));
        }
      }
    }
    if (!dryRun) {
      new MovedSchedules(context, to).keep(vm, named);
    }
    for (ResolvedDisk found : dryRun ? List.<ResolvedDisk>of() : families.values()) {
      moveFamily(found, to, wanted);
    }
    return new Relocation(vm, !dryRun, disks, excluded, List.copyOf(notes));
  }

  private void noteSchedule(PoolDirectory from, Set<String> notes) {
    UUID id = from.row().id();
    if (context.read(tx -> ScheduleRow.ROWS.in(tx, id).get(id)).isPresent()) {
      notes.add(
          "the schedule of pool %s does not apply in pool %s".formatted(from.row().name(), pool));
    }
  }

  private void requirePossible(List<Relocation.Disk> disks, PoolDirectory to, Set<String> notes) {
    Set<String> names = new HashSet<>();
    for (Relocation.Disk disk : disks) {
      if (!names.add(disk.to())) {
        throw MovePlan.nameTaken(to, DiskAddress.parse(disk.to()).disk(), disk.from());
      }
      if (disk.device() == null) {
        notes.add("without a registered libvirt VM, look up the new file with 'varve disk path'");
      }
    }
    long bytes = disks.stream().mapToLong(Relocation.Disk::copyBytes).sum();
    FreeSpaceGuard.in(context, to.folder()).require("the move", bytes);
  }

  private void moveFamily(ResolvedDisk first, PoolDirectory to, Set<UUID> wanted) {
    List<DiskAddress> all =
        context.read(tx -> tx.disksOfFamily(first.disk().family())).stream()
            .map(disk -> DiskAddress.disk(first.poolDir().row().name(), disk.name()))
            .toList();
    operations
        .includingMirrors()
        .onDisks(
            all,
            found -> {
              ResolvedDisk disk = found.getFirst();
              return operations.inPool(
                  to, disk.disk().family(), () -> moveLocked(disk, to, wanted));
            });
  }

  private boolean moveLocked(ResolvedDisk disk, PoolDirectory to, Set<UUID> wanted)
      throws IOException {
    MovePlan plan = new MovePlan(context, resolver, operations, connector, disk, to);
    plan.check(wanted, withClones);
    operation.move(disk.poolDir(), to, disk.disk(), plan.members());
    return true;
  }
}
