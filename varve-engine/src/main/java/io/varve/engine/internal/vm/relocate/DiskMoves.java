// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.Machine;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.ExcludedDisk;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.ScheduleSubject;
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
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// Moves disks to another pool, one family after the other. All are checked before the first moves.
final class DiskMoves {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final VmDisks vmDisks;
  private final VmProtection protection;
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
      VmProtection protection,
      String pool,
      boolean withClones,
      boolean dryRun) {
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.connector = connector;
    this.vmDisks = vmDisks;
    this.protection = protection;
    this.operation = new MoveFamily(context, journal, connector, protection);
    this.pool = pool;
    this.withClones = withClones;
    this.dryRun = dryRun;
  }

  /// @param adopting its mirrors are about to become its disks
  Relocation moveVm(String vm, boolean adopting) throws IOException {
    connector.catalog().requireListed(vm);
    PoolDirectory to = RelocationsImpl.virtualPool(resolver, pool);
    recover(to);
    RelocationsImpl.requireFinished(vmDisks, vm, dryRun);
    Machine machine = dryRun ? vmDisks.look(vm) : vmDisks.of(vm);
    RegisteredVm known = connector.catalog().find(vm).orElse(null);
    List<ResolvedDisk> former =
        known != null && known.isMirrored()
            ? new VmMembership(context).formerMirrors(known)
            : List.of();
    // Former mirrors move first, because they are found only in the pool of the present ones.
    return move(
        vm,
        Stream.concat(former.stream(), machine.found().stream()).toList(),
        to,
        machine.excluded(),
        new BackupRetainer(
            context,
            Stream.concat(machine.found().stream(), former.stream()).toList(),
            to,
            adopting));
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
    BackupRetainer backups = new BackupRetainer(context, List.of(found), to, false);
    List<String> vms = new VmMembership(context).vmsOf(found.disk().id());
    if (!vms.isEmpty() && backups.leavesBackups(found.poolDir())) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '%s' has the backups of VM '%s', which would leave their drive"
              .formatted(found.address(), vms.getFirst()),
          "Move the VM, which leaves a replica there: varve vm move %s --pool %s"
              .formatted(vms.getFirst(), pool));
    }
    return move(null, List.of(found), to, List.of(), backups);
  }

  /// Returns true if a move to that pool was interrupted.
  boolean recover(PoolDirectory to) throws IOException {
    List<PoolDirectory> poolDirs =
        context.respondingPools().stream().map(PoolDirectory::new).toList();
    return !dryRun && operation.recoverMovesTo(to, poolDirs);
  }

  private Relocation move(
      @Nullable String vm,
      List<ResolvedDisk> named,
      PoolDirectory to,
      List<ExcludedDisk> excluded,
      BackupRetainer backups)
      throws IOException {
    Set<UUID> wanted = named.stream().map(found -> found.disk().id()).collect(Collectors.toSet());
    Set<String> notes = new LinkedHashSet<>();
    Map<UUID, ResolvedDisk> families = new LinkedHashMap<>();
    for (ResolvedDisk found : named) {
      if (found.poolDir().row().id().equals(to.row().id())) {
        notes.add("%s is already in pool %s".formatted(found.disk().name(), pool));
      } else {
        requireNoDestination(vm, found);
        families.putIfAbsent(found.disk().family(), found);
        if (vm != null && backups.leavesBackups(found.poolDir())) {
          notes.add(backups.note(vm, found));
        }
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
    requirePossible(disks, to);
    if (disks.stream().anyMatch(disk -> disk.device() == null)
        && named.stream().allMatch(found -> MirrorRow.of(context, found.disk()).isEmpty())) {
      notes.add("without a registered libvirt VM, look up the new file with 'varve disk path'");
    }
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
      boolean leaves = backups.leavesBackups(found.poolDir());
      moveFamily(found, to, wanted, vm != null && leaves ? backups.plan(vm, found) : null);
    }
    return new Relocation(vm, !dryRun, disks, excluded, List.copyOf(notes));
  }

  /// A disk would be its own only copy there, and its transfers would fail.
  private void requireNoDestination(@Nullable String vm, ResolvedDisk found) throws IOException {
    DiskRow disk = found.disk();
    String subject = null;
    for (String name : vm == null ? new VmMembership(context).vmsOf(disk.id()) : List.of(vm)) {
      if (protection.destinations(name).contains(pool)) {
        subject = ScheduleSubject.vm(name).argument();
      }
    }
    if (subject == null
        && context
            .read(tx ->
                ReplicationRow.ROWS.in(tx, disk.pool()).get(ReplicationRow.key(disk.id(), pool)))
            .filter(ReplicationRow::followed)
            .isPresent()) {
      subject = found.address();
    }
    if (subject != null) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "disk '%s' is replicated to pool %s, where it would be lost together with its replica"
              .formatted(found.address(), pool),
          "Choose another pool, or end that replication first: varve replica forget %s %s"
              .formatted(subject, pool));
    }
  }

  private void noteSchedule(PoolDirectory from, Set<String> notes) {
    UUID id = from.row().id();
    if (context.read(tx -> ScheduleRow.ROWS.in(tx, id).get(id)).isPresent()) {
      notes.add(
          "the schedule of pool %s does not apply in pool %s".formatted(from.row().name(), pool));
    }
  }

  private void requirePossible(List<Relocation.Disk> disks, PoolDirectory to) {
    Set<String> names = new HashSet<>();
    for (Relocation.Disk disk : disks) {
      if (!names.add(disk.to())) {
        throw MovePlan.nameTaken(to, DiskAddress.parse(disk.to()).disk(), disk.from());
      }
    }
    long bytes = disks.stream().mapToLong(Relocation.Disk::copyBytes).sum();
    FreeSpaceGuard.in(context, to.folder()).require("the move", bytes);
  }

  private void moveFamily(
      ResolvedDisk first,
      PoolDirectory to,
      Set<UUID> wanted,
      MoveFamily.@Nullable Replicas replicas) {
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
                  to, disk.disk().family(), () -> moveLocked(disk, to, wanted, replicas));
            });
  }

  private boolean moveLocked(
      ResolvedDisk disk, PoolDirectory to, Set<UUID> wanted, MoveFamily.@Nullable Replicas replicas)
      throws IOException {
    MovePlan plan = new MovePlan(context, resolver, operations, connector, disk, to);
    plan.check(wanted, withClones);
    operation.move(disk.poolDir(), to, disk.disk(), plan.members(), replicas);
    return true;
  }
}
