// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.core.VmSnapshot.Member;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;

/// Resolves the records of one VM to disk snapshots, by their ids. It caches what it reads, so use
/// it for one query, on one thread.
final class VmSnapshotResolver {
  private final Context context;
  private final SnapshotViews views;
  private final List<ResolvedDisk> disks;
  private final Map<UUID, Map<UUID, Member>> byDisk = new HashMap<>();

  /// @param disks those that the VM has now
  VmSnapshotResolver(Context context, SnapshotViews views, List<ResolvedDisk> disks) {
    this.context = context;
    this.views = views;
    this.disks = disks;
  }

  /// The VM's snapshots by name. If several have a name, the one on the earliest disk has it.
  ///
  /// @param vmIds the VM's id, if it has one
  /// @param byMember see [VmSnapshots#byMember]
  Map<String, VmSnapshot> all(Set<UUID> vmIds, Map<UUID, SavedVmState> byMember)
      throws IOException {
    Map<String, VmSnapshot> all = new LinkedHashMap<>();
    Set<UUID> seen = new HashSet<>();
    List<Member> others = new ArrayList<>();
    for (Member member : current()) {
      SavedVmState state = byMember.get(member.id());
      VmSnapshot recorded = state == null ? null : resolve(state);
      if (state == null || recorded == null || !belongs(recorded, state, vmIds)) {
        others.add(member);
      } else if (seen.add(state.record().id())) {
        all.putIfAbsent(recorded.name(), recorded);
      }
    }
    List<VmSnapshot> unrecorded =
        disks.size() == 1
            ? others.stream().map(each -> new VmSnapshot(null, List.of(each), List.of())).toList()
            : new UnrecordedSnapshots(context).find(disks, others, byMember.keySet());
    unrecorded.forEach(each -> all.putIfAbsent(each.name(), each));

    // All disks of these have left the VM. A replica's records have the VM's id too.
    for (SavedVmState state : new ArrayList<>(byMember.values()).reversed()) {
      UUID owner = state.record().permanentVmId();
      if (owner != null
          && vmIds.contains(owner)
          && seen.add(state.record().id())
          && !state.isReceived()) {
        VmSnapshot recorded = resolve(state);
        if (recorded.missing().isEmpty()) {
          all.putIfAbsent(recorded.name(), recorded);
        }
      }
    }
    return all;
  }

  /// A disk that came from another VM brings that VM's records along. They count only if this VM
  /// has taken its place: it has all their disks, or the first one of a VM that is gone.
  private boolean belongs(VmSnapshot snapshot, SavedVmState state, Set<UUID> vmIds)
      throws IOException {
    UUID owner = state.record().permanentVmId();
    if (owner != null && vmIds.contains(owner)) {
      return true;
    }
    if (disks.size() > 1 && state.record().disks().size() == 1 && !state.isOfWholeVm()) {
      return false;
    }
    if (owner == null || state.isReceived()) {
      return true;
    }
    Optional<Member> first = snapshot.on(disks.getFirst());
    if (first.isEmpty()) {
      return false;
    }
    return (snapshot.missing().isEmpty()
            && snapshot.members().stream().allMatch(member -> member.isOn(disks)))
        || (first.get().id().equals(state.record().disks().getFirst().snapshot())
            && new VmCatalog(context).name(owner).isEmpty());
  }

  /// The snapshots of the current disks, in the disks' order.
  List<Member> current() throws IOException {
    List<Member> all = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      all.addAll(of(disk).values());
    }
    return all;
  }

  /// The result has no members if all have been deleted.
  VmSnapshot resolve(SavedVmState state) throws IOException {
    List<Member> members = new ArrayList<>();
    List<StateRecord.Member> missing = new ArrayList<>();
    for (StateRecord.Member member : state.record().disks()) {
      find(member)
          .ifPresentOrElse(
              found -> members.add(found.withDevice(member.device())), () -> missing.add(member));
    }
    return new VmSnapshot(state, members, missing);
  }

  private Optional<Member> find(StateRecord.Member member) throws IOException {
    // A promoted clone has taken over the snapshots of its source.
    for (ResolvedDisk disk : disks) {
      Member found = of(disk).get(member.snapshot());
      if (found != null) {
        return Optional.of(found);
      }
    }
    ResolvedDisk disk = diskOf(context, member).orElse(null);
    return disk == null ? Optional.empty() : Optional.ofNullable(of(disk).get(member.snapshot()));
  }

  /// Empty if the disk was deleted, or if its pool is not available.
  static Optional<ResolvedDisk> diskOf(Context context, StateRecord.Member member) {
    return context.read(tx ->
        tx.disk(member.disk())
            .flatMap(disk ->
                tx.pool(disk.pool()).map(pool -> new ResolvedDisk(new PoolDirectory(pool), disk))));
  }

  /// The snapshots of a disk by their ids, oldest first.
  Map<UUID, Member> of(ResolvedDisk disk) throws IOException {
    Map<UUID, Member> own = byDisk.get(disk.disk().id());
    if (own == null) {
      own = read(disk);
      byDisk.put(disk.disk().id(), own);
    }
    return own;
  }

  private Map<UUID, Member> read(ResolvedDisk disk) throws IOException {
    Map<UUID, Member> own = new LinkedHashMap<>();
    if (disk.poolDir().virtual()) {
      for (SnapshotRow row : context.read(tx -> tx.snapshots(disk.disk().id()))) {
        Instant date = context.read(tx -> RemarkRow.dateOf(tx, disk.disk().pool(), row));
        boolean foreign = row.kind() == SnapshotKind.COMPUTE && !row.parentKnown();
        own.put(row.id(), new Member(disk, row.id(), row.name(), date, row.kind(), foreign, ""));
      }
    } else {
      for (SnapshotView view : views.list(disk)) {
        own.put(
            view.id(),
            new Member(
                disk,
                view.id(),
                view.name(),
                view.created(),
                view.kind(),
                !view.parentKnown(),
                ""));
      }
    }
    return own;
  }
}
