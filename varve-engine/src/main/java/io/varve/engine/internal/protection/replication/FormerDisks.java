// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.CancelledException;
import io.varve.engine.DiskAddress;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.protection.replication.source.ReplicationState;
import io.varve.engine.internal.protection.replication.source.SourceGroup;
import io.varve.engine.internal.protection.replication.source.SourceHistory;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Completes the VM snapshots at a destination with the disks that have since left the VM.
final class FormerDisks {
  private final ReplicationDependencies dependencies;
  private final EngineServices services;
  private final StateIndex states;
  private final ReplicationState replication;
  private final Sender sender;
  private final SourceGroup group;
  private final String to;
  private final Map<UUID, DiskTransfer> transfers = new LinkedHashMap<>();
  private final Set<String> warnings = new LinkedHashSet<>();

  /// The snapshots that an earlier call has handled.
  private final Set<UUID> handled = new HashSet<>();

  private @Nullable VarveException failure;

  FormerDisks(
      ReplicationDependencies dependencies,
      EngineServices services,
      StateIndex states,
      Sender sender,
      SourceGroup group,
      String to) {
    this.dependencies = dependencies;
    this.services = services;
    this.states = states;
    this.replication = new ReplicationState(dependencies.context());
    this.sender = sender;
    this.group = group;
    this.to = to;
  }

  /// Those that have succeeded.
  Collection<DiskTransfer> transfers() {
    return transfers.values();
  }

  Set<String> warnings() {
    return warnings;
  }

  /// It is not thrown, so that the rest of the VM's history is still sent.
  Optional<VarveException> failure() {
    return Optional.ofNullable(failure);
  }

  /// Does nothing unless the whole VM is replicated.
  ///
  /// @param present the transfers of the VM's disks
  /// @param selected addresses of all disks that the run replicates
  void send(
      Collection<DiskTransfer> present,
      Function<ResolvedDisk, @Nullable VmView> vmOf,
      Set<String> selected,
      boolean takeOver)
      throws IOException {
    VmView vm = group.vm();
    if (vm == null
        || present.size()
            < vm.disks().stream()
                .map(VmDiskView::disk)
                .filter(Objects::nonNull)
                .distinct()
                .count()) {
      return;
    }
    for (Map.Entry<UUID, Set<UUID>> each : lacking(present).entrySet()) {
      ResolvedDisk disk = resolve(each.getKey()).orElse(null);
      if (disk == null) {
        continue;
      }
      SourceHistory history = SourceHistory.of(services, DiskAddress.parseDisk(disk.address()));
      List<SnapshotView> wanted =
          history.all().stream().filter(view -> each.getValue().contains(view.id())).toList();
      boolean inOtherVm = vmOf.apply(disk) != null;
      if (wanted.isEmpty() || (!inOtherVm && selected.contains(disk.address()))) {
        continue;
      }
      String lack =
          "the replica of %s@%s lacks its former disk %s"
              .formatted(vm.name(), wanted.getLast().name(), disk.address());
      // Whoever set up this replication may have no right to send it.
      if (inOtherVm
          || group.disks().stream()
              .noneMatch(own -> own.disk().pool().equals(disk.disk().pool()))) {
        if (!replication.everSent(disk, to, history).contains(wanted.getLast().id())) {
          warnings.add(
              "%s; send it: varve replica send %s %s"
                  .formatted(lack, disk.address(), ShellWord.of(to)));
        }
        continue;
      }
      try {
        sender.guard(() -> {
          send(vm, disk, history, wanted, takeOver);
          return true;
        });
      } catch (CancelledException e) {
        throw e;
      } catch (VarveException e) {
        failure = new RefusedException(e.code(), lack + ": " + e.reason(), e.cure(), e);
      }
    }
  }

  /// The snapshots, by disk, that the destination's incomplete VM states have on other disks.
  private Map<UUID, Set<UUID>> lacking(Collection<DiskTransfer> present) throws IOException {
    Map<UUID, Long> stored = new HashMap<>();
    for (DiskTransfer transfer : present) {
      for (UUID id : transfer.replicated()) {
        stored.put(id, Objects.requireNonNull(transfer.entry(id)).stateDisks());
      }
    }
    Map<UUID, Set<UUID>> lacking = new LinkedHashMap<>();
    for (Map.Entry<UUID, SavedVmState> each : states.of(stored.keySet()).entrySet()) {
      List<StateRecord.Member> members = each.getValue().record().disks();
      if (stored.getOrDefault(each.getKey(), 0L) < members.size()) {
        for (StateRecord.Member member : members) {
          if (group.disks().stream().noneMatch(own -> own.disk().id().equals(member.disk()))
              && handled.add(member.snapshot())) {
            lacking.computeIfAbsent(member.disk(), _ -> new HashSet<>()).add(member.snapshot());
          }
        }
      }
    }
    return lacking;
  }

  private Optional<ResolvedDisk> resolve(UUID id) {
    return dependencies
        .context()
        .read(tx ->
            tx.disk(id)
                .flatMap(disk ->
                    tx.pool(disk.pool())
                        .map(pool -> new ResolvedDisk(new PoolDirectory(pool), disk))));
  }

  private void send(
      VmView vm,
      ResolvedDisk disk,
      SourceHistory history,
      List<SnapshotView> wanted,
      boolean takeOver)
      throws IOException {
    boolean recorded = replication.exists(disk, to);
    UUID base = replication.base(disk, to);
    Set<UUID> sent = replication.everSent(disk, to, history);
    DiskTransfer transfer =
        new DiskTransfer(dependencies, services, sender, disk, disk.disk().name(), to);
    SourceGroup alone = new SourceGroup(vm, List.of(disk), List.of(disk), List.of());
    try {
      transfer.open(
          GenerationNegotiation.negotiate(
              dependencies.context(), alone, List.of(transfer), takeOver));
      // With the base, so that the replica never moves back.
      for (SnapshotView view : history.all()) {
        if (view.id().equals(base) || (wanted.contains(view) && !sent.contains(view.id()))) {
          transfer.send(view);
        }
      }
      transfer.finish(vm.name());
    } finally {
      if (!recorded) {
        // A hold would keep the disk's snapshots from expiring.
        replication.forget(disk, to);
        dependencies.replicaHolds().update(DiskAddress.parseDisk(disk.address()));
      }
    }
    transfers.put(disk.disk().id(), transfer);
    warnings.addAll(transfer.outcome(false, List.of()).warnings());
  }
}
