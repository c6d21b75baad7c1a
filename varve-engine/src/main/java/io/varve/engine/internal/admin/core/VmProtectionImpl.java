// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.core;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.RemovedVms;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.disk.snapshot.ReplicaHolds;
import io.varve.engine.internal.protection.replication.source.FollowFiles;
import io.varve.engine.internal.protection.restore.BootTestLabels;
import io.varve.engine.internal.store.lifecycle.CreatorRights;
import io.varve.engine.internal.store.lifecycle.FollowerRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.HiddenPools;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.ScheduleSubject;
import io.varve.engine.replica.Destination;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;

/// Implements [VmProtection].
public final class VmProtectionImpl implements VmProtection {
  private static final String BACKUPS = "backups to ";
  private static final String REPLICATION = "replication to ";

  private final Context context;
  private final ReplicaHolds holds;
  private final VmCatalog vms;
  private final FollowFiles follows;
  private final BootTestLabels bootTests;

  public VmProtectionImpl(Context context, ReplicaHolds holds) {
    this.context = context;
    this.holds = holds;
    this.vms = new VmCatalog(context);
    this.follows = new FollowFiles(context.config().home());
    this.bootTests = new BootTestLabels(context);
  }

  @Override
  public List<String> parts(String vm, List<ResolvedDisk> disks) throws IOException {
    List<String> parts = new ArrayList<>();
    if (vms.hasSchedule(vm)) {
      parts.add("the schedule");
    }
    for (ResolvedDisk disk : disks) {
      DiskRow row = disk.disk();
      if (context.read(tx -> ScheduleRow.ROWS.in(tx, row.pool()).get(row.id())).isPresent()) {
        parts.add("the schedule of " + disk.address());
      }
    }
    List<String> destinations = new ArrayList<>();
    follows(vm, disks).forEach(follow -> destinations.add(follow.destination()));
    disks.forEach(disk -> replicas(disk).forEach(row -> destinations.add(row.destination())));
    for (String to : destinations) {
      parts.add(
          (Destination.repositoryIn(to).isPresent() ? BACKUPS : REPLICATION)
              + (HiddenPools.hides(context, to) ? HiddenPools.PLACEHOLDER : to));
    }
    if (!bootTests.subjectsOf(vm).isEmpty()) {
      parts.add("the boot tests");
    }
    return parts.stream().distinct().toList();
  }

  @Override
  public List<String> destinations(String vm) throws IOException {
    return follows(vm, List.of()).stream().map(FollowFiles.Follow::destination).toList();
  }

  @Override
  public void follow(String vm, String destination) throws IOException {
    UUID id = vms.id(vm).orElse(null);
    if (id != null && !destinations(vm).contains(destination)) {
      follows.put(
          new FollowFiles.Follow(
              ScheduleSubject.vm(vm).argument(), destination, null, id, CreatorRights.of(context)));
    }
  }

  @Override
  public void end(String vm, List<ResolvedDisk> disks) throws IOException {
    bootTests.unschedule(vm);
    end(vm, disks, follows(vm, disks));
  }

  @Override
  public List<String> keptParts(String vm) throws IOException {
    return parts(vm, List.of()).stream().filter(part -> !part.startsWith(REPLICATION)).toList();
  }

  @Override
  public void endReplication(String vm, List<ResolvedDisk> disks) throws IOException {
    List<FollowFiles.Follow> ending = new ArrayList<>(follows(vm, disks));
    ending.removeIf(
        each -> each.disk() == null && Destination.repositoryIn(each.destination()).isPresent());
    end(vm, disks, ending);
  }

  @Override
  public void passOn(String vm, ResolvedDisk from, ResolvedDisk to) throws IOException {
    List<String> followed = destinations(vm);
    new BackupSuccession(context, from.disk(), to.disk())
        .run(each -> followed.contains(each) && Destination.repositoryIn(each).isPresent());
  }

  private void end(String vm, List<ResolvedDisk> disks, List<FollowFiles.Follow> ending)
      throws IOException {
    List<String> ofVm = destinations(vm);
    for (ResolvedDisk disk : recordedDisks(vm)) {
      forgetReplicas(disk, ofVm::contains);
    }
    for (ResolvedDisk disk : disks) {
      forgetReplicas(disk, _ -> true);
      endSchedule(disk.disk());
      bootTests.deleteResults(disk.disk());
    }
    // Last, because a repeated call finds the VM's destinations in them.
    for (FollowFiles.Follow follow : ending) {
      follows.delete(follow);
    }
  }

  @Override
  public void release(String vm, ResolvedDisk disk) throws IOException {
    if (new VmMembership(context).vmsOf(disk.disk().id()).stream().allMatch(vm::equals)
        && follows(vm, List.of(disk)).size() == follows(vm, List.of()).size()) {
      forgetReplicas(disk, destinations(vm)::contains);
    }
  }

  @Override
  public void unregister(String vm) throws IOException {
    if (parts(vm, List.of()).isEmpty()) {
      vms.forget(vm);
    } else {
      relabel();
      new RemovedVms(context).remove(vm);
    }
  }

  @Override
  public void resume(String vm) throws IOException {
    new RemovedVms(context).resume(vm);
    // The VM may have a new name, or that of another removed VM.
    relabel();
  }

  /// Gives the home's settings the id and the current name of their VM.
  private void relabel() throws IOException {
    follows.bindVms(vms);
    bootTests.updateSchedules();
  }

  /// The file of an earlier release has only the name of its VM or disk.
  private List<FollowFiles.Follow> follows(String vm, List<ResolvedDisk> disks) throws IOException {
    UUID id = vms.id(vm).orElse(null);
    // Upkeep reports damaged files.
    return follows.all(_ -> {}).stream()
        .filter(follow -> {
          if (follow.vm() != null) {
            return follow.vm().equals(id);
          }
          return follow.subject().equals(ScheduleSubject.vm(vm).argument())
              || disks.stream()
                  .anyMatch(disk ->
                      disk.disk().id().equals(follow.disk())
                          || follow
                                  .subject()
                                  .equals(ScheduleSubject.disk(disk.address()).argument())
                              && follow.disk() == null);
        })
        .toList();
  }

  private List<ResolvedDisk> recordedDisks(String vm) throws IOException {
    List<ResolvedDisk> found = new ArrayList<>();
    for (RecordedDisk disk : vms.disks(vm)) {
      context
          .read(tx ->
              Optional.ofNullable(disk.id())
                  .flatMap(tx::disk)
                  .flatMap(row ->
                      tx.pool(row.pool())
                          .map(pool -> new ResolvedDisk(new PoolDirectory(pool), row))))
          .ifPresent(found::add);
    }
    return found;
  }

  private List<ReplicationRow> replicas(ResolvedDisk disk) {
    return context.read(tx -> ReplicationRow.ofPool(tx, disk.disk().pool())).stream()
        .filter(row -> row.disk().equals(disk.disk().id()))
        .toList();
  }

  private void forgetReplicas(ResolvedDisk disk, Predicate<String> destination) {
    DiskRow row = disk.disk();
    for (ReplicationRow replica : replicas(disk)) {
      String to = replica.destination();
      if (destination.test(to)) {
        FollowerRow.record(context, row, to, false);
        context.write(
            tx -> ReplicationRow.ROWS.in(tx, row.pool()).delete(ReplicationRow.key(row.id(), to)));
      }
    }
    if (holds.holdsAny(disk)) {
      holds.update(DiskAddress.parseDisk(disk.address()));
    }
  }

  /// Its scheduled snapshots become ordinary ones, which the schedule of the pool does not delete.
  private void endSchedule(DiskRow disk) {
    Predicate<RemarkRow> scheduled =
        row -> row.disk().equals(disk.id()) && row.mark().origin() == RemarkRow.Origin.SCHEDULE;
    context.write(tx -> {
      RemarkRow.ROWS.in(tx, disk.pool()).list().stream()
          .filter(scheduled)
          .forEach(row -> row.withMark(RemarkRow.Mark.NONE).store(tx, disk.pool()));
      ScheduleRow.ROWS.in(tx, disk.pool()).delete(disk.id());
    });
  }
}
