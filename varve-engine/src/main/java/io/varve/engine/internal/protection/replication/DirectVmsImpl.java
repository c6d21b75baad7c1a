// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.Snapshots;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmMembership;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.internal.disk.snapshot.Holds;
import io.varve.engine.internal.disk.snapshot.ReplicaHolds;
import io.varve.engine.internal.protection.replication.source.ReplicationState;
import io.varve.engine.internal.protection.replication.source.SourceHistory;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.mirror.DirectSession;
import io.varve.engine.internal.vm.mirror.MirrorDisks;
import io.varve.engine.internal.vm.mirror.MirrorRelease;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.LiveState;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.DirectVms;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;

/// Implements [DirectVms].
public record DirectVmsImpl(
    Context context, MirrorDisks mirrors, Snapshots snapshots, ReplicaHolds holds)
    implements DirectVms {

  private ReplicationState replication() {
    return new ReplicationState(context);
  }

  private RegisteredVm require(String vm) throws IOException {
    return mirrors.connector().catalog().require(vm);
  }

  private List<ResolvedDisk> disks(String vm) throws IOException {
    return List.copyOf(new VmMembership(context).mirrors(require(vm)).values());
  }

  private List<ReplicationRow> rows(ResolvedDisk disk) {
    return replication().all(disk.poolDir()).stream()
        .filter(row -> row.disk().equals(disk.disk().id()))
        .toList();
  }

  private static DiskAddress address(ResolvedDisk disk) {
    return DiskAddress.parseDisk(disk.address());
  }

  @Override
  public Session open(String vm) throws IOException {
    return DirectSession.open(mirrors, vm);
  }

  @Override
  public boolean hasAgent(String vm) throws IOException {
    try (VmSession session = mirrors.connector().hypervisor(vm)) {
      return session.vm().hasAgent();
    }
  }

  @Override
  public VarveException explain(IOException failure) {
    return Problems.of(failure);
  }

  @Override
  public void stored(LiveState state, String to, long generation) {
    Problems.guard(() -> {
      context.step("direct-backup", "published");
      for (BackupTarget.Disk each : state.disks()) {
        ResolvedDisk disk =
            new Resolver(context).again(each.id(), DiskAddress.parseDisk(each.address()));
        if (each.generation() < generation) {
          GenerationRow.raise(
              context, disk.disk(), generation, GenerationRow.isCopy(context, disk.disk()));
        }
        replication()
            .backedUp(
                disk,
                to,
                each.snapshot().id(),
                new ReplicationRow.Direct(each.snapshot().name(), each.snapshot().created()));
        if (holds.holdsAny(disk)) {
          holds.afterTransfer(address(disk));
        }
      }
      return true;
    });
  }

  /// Before the first direct backup, it is that of a snapshot of the mirrors.
  private Optional<Backup> last(ResolvedDisk disk, String to) {
    ReplicationRow.Position position =
        replication().find(disk, to).map(ReplicationRow::position).orElse(null);
    UUID base = position == null ? null : position.base();
    if (position == null || base == null) {
      return Optional.empty();
    }
    return Optional.ofNullable(position.direct())
        .or(() ->
            context.read(tx -> tx.snapshots(disk.disk().id())).stream()
                .filter(row -> row.id().equals(base))
                .findFirst()
                .map(row ->
                    new ReplicationRow.Direct(
                        row.name(), Instant.ofEpochMilli(row.createdMillis()))))
        .map(it ->
            new Backup(base, it.name(), it.taken(), replication().isCurrent(disk, it.taken())));
  }

  @Override
  public Optional<Backup> last(String vm, String to) {
    return Problems.guard(() -> {
      List<Optional<Backup>> all = disks(vm).stream().map(disk -> last(disk, to)).toList();
      return all.stream().map(each -> each.map(Backup::name)).distinct().count() == 1
          ? all.getFirst()
          : Optional.empty();
    });
  }

  @Override
  public void confirmed(String vm, String to) {
    Problems.guard(() -> {
      for (ResolvedDisk disk : disks(vm)) {
        last(disk, to)
            .ifPresent(it ->
                replication()
                    .backedUp(disk, to, it.id(), new ReplicationRow.Direct(it.name(), it.taken())));
      }
      return true;
    });
  }

  @Override
  public void recordLoss(String vm, String description) {
    Problems.guard(() -> {
      ResolvedDisk first = disks(vm).getFirst();
      for (ReplicationRow row : rows(first)) {
        String earlier =
            replication().losses().stream()
                .filter(loss ->
                    loss.disk().equals(first.address()) && loss.to().equals(row.destination()))
                .map(Replicas.Loss::description)
                .findFirst()
                .orElse(null);
        if (row.base() != null) {
          replication()
              .recordLoss(
                  first,
                  row.destination(),
                  earlier == null ? description : merge(earlier, description));
        }
      }
      return true;
    });
  }

  /// The first loss names the oldest backups. The text must not grow with each night.
  private static String merge(String earlier, String description) {
    String again = "; and again, most recently: ";
    int end = earlier.indexOf(again);
    return (end < 0 ? earlier : earlier.substring(0, end)) + again + description;
  }

  private List<ResolvedDisk> allMirrors(RegisteredVm vm) {
    VmMembership membership = new VmMembership(context);
    return Stream.concat(
            membership.mirrors(vm).values().stream(), membership.formerMirrors(vm).stream())
        .toList();
  }

  @Override
  public Leftovers leftovers(String vm) {
    return Problems.guard(() -> {
      Map<String, List<UUID>> ids = new LinkedHashMap<>();
      Set<String> ofUsers = new HashSet<>();
      Set<String> obstacles = new LinkedHashSet<>();
      for (ResolvedDisk disk : allMirrors(require(vm))) {
        for (SnapshotView view : snapshots.list(address(disk))) {
          ids.computeIfAbsent(view.name(), _ -> new ArrayList<>()).add(view.id());
          if (!replication().isAutomatic(disk, view)) {
            ofUsers.add(view.name());
          }
          String address = disk.address() + "@" + view.name();
          view.clones()
              .forEach(clone ->
                  obstacles.add(
                      "%s is a clone of %s; flatten or delete it".formatted(clone, address)));
          if (context
              .read(tx -> tx.hold(view.id()))
              .filter(hold -> !hold.holder().startsWith(Holds.REPLICA))
              .isPresent()) {
            obstacles.add("%s is held; release it: varve snapshot release %1$s".formatted(address));
          }
        }
        for (ReplicationRow row : rows(disk)) {
          if (Destination.repositoryIn(row.destination()).isEmpty()) {
            obstacles.add(
                "its replica in %s needs them; to end it: varve replica forget %s %s"
                    .formatted(row.destination(), disk.address(), ShellWord.of(row.destination())));
          }
        }
      }
      return new Leftovers(
          ids.entrySet().stream()
              .map(each ->
                  new Snapshot(each.getKey(), each.getValue(), !ofUsers.contains(each.getKey())))
              .toList(),
          List.copyOf(obstacles));
    });
  }

  @Override
  public List<UUID> freeMirrors(String name, List<String> confirmed) {
    return Problems.guard(() -> {
      RegisteredVm vm = DirectSession.requireDirect(mirrors, name);
      try (PoolLocks.Held _ = MirrorRelease.lock(context, mirrors.connector(), vm)) {
        Leftovers now = leftovers(name);
        if (!now.obstacles().isEmpty()
            || !confirmed.containsAll(now.snapshots().stream().map(Snapshot::name).toList())) {
          throw new BusyException(
              ProblemCode.CONFLICT,
              "the mirrors of VM '%s' have changed meanwhile".formatted(name),
              "Repeat the command.");
        }
        List<UUID> jobs = new ArrayList<>();
        for (ResolvedDisk disk : allMirrors(vm)) {
          jobs.addAll(free(disk));
        }
        return jobs;
      }
    });
  }

  /// The snapshots go last, so that an interrupted call is found and repeated.
  private List<UUID> free(ResolvedDisk disk) throws IOException {
    UUID pool = disk.disk().pool();
    List<SnapshotView> all = snapshots.list(address(disk));
    context.write(tx -> {
      RowTable<MirrorRow> rows = MirrorRow.ROWS.in(tx, pool);
      rows.put(rows.get(disk.disk().id()).orElseThrow().asDirect());
    });
    for (ReplicationRow row : rows(disk)) {
      // A drive that is away needs no base for its next direct backup.
      if (all.stream().anyMatch(view -> view.id().equals(row.base()))) {
        ReplicationRow.Position at = row.position();
        ReplicationRow.Position kept =
            new ReplicationRow.Position(
                null,
                false,
                List.of(),
                at.time(),
                last(disk, row.destination())
                    .map(it -> new ReplicationRow.Direct(it.name(), it.taken()))
                    .orElse(null));
        context.write(tx -> ReplicationRow.ROWS.in(tx, pool).put(row.withPosition(kept)));
      }
    }
    holds.update(address(disk));
    mirrors.clear(disk);
    context.step("free-mirrors", "cleared");
    return all.isEmpty()
        ? List.of()
        : snapshots.delete(all.stream().map(SourceHistory::address).toList(), Duration.ZERO).jobs();
  }
}
