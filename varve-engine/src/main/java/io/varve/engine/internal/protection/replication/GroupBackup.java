// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.VarveException;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.protection.replication.source.ReplicationState;
import io.varve.engine.internal.protection.replication.source.RetainedHistory;
import io.varve.engine.internal.protection.replication.source.SourceGroup;
import io.varve.engine.internal.protection.replication.source.SourceHistory;
import io.varve.engine.internal.protection.replication.source.SourceSnapshots;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.PredecessorRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.TransferPin;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.CopyOutcome;
import io.varve.engine.model.Keep;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.BackupTarget;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.Replicas;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;

/// Passes the selected snapshot of a [SourceGroup] to a [BackupTarget], and records the result as
/// for a replica.
///
/// @param to the target's label in [ReplicationRow#destination]
record GroupBackup(
    ReplicationDependencies dependencies,
    EngineServices services,
    StateIndex stateIndex,
    SourceGroup group,
    String to,
    boolean takeOver,
    Replicas.Settings settings) {
  /// Refuses a part of a VM, which would displace complete backups. Call it before the snapshot is
  /// selected.
  void prepare() throws IOException {
    VmView vm = group.vm();
    long disks =
        vm == null
            ? 1
            : vm.disks().stream().map(VmDiskView::disk).filter(Objects::nonNull).distinct().count();
    if (vm != null && group.disks().size() < disks) {
      throw new RefusedException(
          ProblemCode.VM_REFUSED,
          "a backup must have all disks of VM '%s'".formatted(vm.name()),
          "Back up vm:%s instead.".formatted(vm.name()));
    }
    for (ResolvedDisk disk : group.disks()) {
      ClusterRow.requireQuorum(dependencies.context(), disk.poolDir());
      services.disks().finish(address(disk));
    }
  }

  private static DiskAddress address(ResolvedDisk disk) {
    return DiskAddress.parseDisk(disk.address());
  }

  private record Written(BackupTarget.Source source, BackupTarget.Stored stored) {}

  /// @param last no newer snapshot follows in this run
  private Written write(SourceSnapshots.Selection selection, BackupTarget target, boolean last)
      throws IOException {
    BackupTarget.Source source;
    BackupTarget.Stored stored;
    Map<UUID, SavedVmState> states =
        group.vm() == null
            ? Map.of()
            : stateIndex.of(selection.snapshots().values().stream().map(SnapshotView::id).toList());
    try (ReplicaReader reader =
        LocalReader.ofBackup(
            dependencies.uncached(), group.disks(), states.values().stream().distinct().toList())) {
      source = EngineCall.withCachedRows(() -> source(reader, selection, last));
      stored = target.store(source);
    }
    for (int i = 0; i < group.disks().size(); i++) {
      ResolvedDisk disk = group.disks().get(i);
      if (source.disks().get(i).generation() < stored.generation()) {
        Context context = dependencies.context();
        GenerationRow.raise(
            context, disk.disk(), stored.generation(), GenerationRow.isCopy(context, disk.disk()));
      }
      record(disk, source.disks().get(i), last);
    }
    return new Written(source, stored);
  }

  /// Backs up the scheduled snapshots that were missed, and then the selected one.
  ///
  /// @param pin is released before unneeded snapshots are deleted
  /// @param rule see [RetainedHistory#update]
  /// @return the outcome for each disk
  List<CopyOutcome> store(
      SourceSnapshots.Selection selection,
      SourceSnapshots snapshots,
      TransferPin pin,
      BackupTarget target,
      Keep rule)
      throws IOException {
    List<String> warnings = new ArrayList<>(group.leftOut());
    List<Written> written = new ArrayList<>();
    for (SourceSnapshots.Selection missed :
        EngineCall.withCachedRows(() -> snapshots.missed(selection, to, !rule.isNone()))) {
      try {
        written.add(write(missed, target, false));
      } catch (DamagedException | RefusedException e) {
        // It must not prevent the backup of the newest state.
        warnings.add(
            "@%s is not backed up: %s"
                .formatted(missed.snapshots().values().iterator().next().name(), e.reason()));
      }
    }
    written.add(write(selection, target, true));
    group.disks().forEach(disk -> recordListing(disk, written.getLast().stored, rule));
    warnings.addAll(selection.warnings());
    written.forEach(each -> warnings.addAll(each.stored.notes()));
    pin.close();
    List<UUID> jobs = List.of();
    try {
      jobs = Problems.guard(() -> snapshots.deleteUnneeded(false));
    } catch (VarveException e) {
      warnings.add("old backup snapshots stay until the next run: " + e.reason());
    }
    List<CopyOutcome> outcomes = new ArrayList<>();
    for (BackupTarget.Disk disk : written.getLast().source.disks()) {
      String snapshot = disk.snapshot().name();
      int index = outcomes.size();
      boolean first = index == 0;
      outcomes.add(
          new CopyOutcome(
              disk.address(),
              null,
              null,
              written.stream()
                  .filter(each -> each.stored.isNew())
                  .map(each -> each.source.disks().get(index).snapshot().name())
                  .toList(),
              written.stream()
                  .mapToLong(each -> each.stored.bytes().getOrDefault(disk.name(), 0L))
                  .sum(),
              0,
              first ? jobs : List.of(),
              snapshot,
              selection.upToDate(),
              first ? warnings : List.of(),
              null,
              List.of()));
    }
    return outcomes;
  }

  private BackupTarget.Source source(
      ReplicaReader reader, SourceSnapshots.Selection selection, boolean last) throws IOException {
    ReplicaInventory inventory = reader.list();
    Map<UUID, BackupTarget.Disk> bySnapshot = new LinkedHashMap<>();
    Set<String> names = new HashSet<>();
    for (ResolvedDisk disk : group.disks()) {
      ReplicaDisk listed = inventory.disk(disk.address()).orElseThrow();
      SnapshotView view = selection.snapshots().get(disk.address());
      ReplicaSnapshot snapshot =
          listed
              .snapshot(view == null ? null : view.id())
              .orElseThrow(() ->
                  refusal(selection, disk.address() + " has no readable snapshot to back up"));
      if (!last && view != null) {
        SourceHistory history = SourceHistory.of(services, address(disk));
        snapshot =
            Optional.ofNullable(history.find(view.id()))
                .flatMap(own ->
                    history.replacementDate(own, dependencies.context().config().clock().instant()))
                .map(snapshot::withCreated)
                .orElse(snapshot);
      }
      // Disks of different pools may have one name.
      String name = AutomaticNames.free(disk.disk().name(), names::contains);
      names.add(name);
      bySnapshot.put(
          snapshot.id(),
          new BackupTarget.Disk(
              name,
              disk.address(),
              disk.disk().id(),
              GenerationRow.number(dependencies.context(), disk.disk()),
              snapshot,
              listed.snapshots(),
              disk.disk().family(),
              !dependencies.context().read(tx -> Beneath.of(tx, disk.disk())).isEmpty(),
              PredecessorRow.of(dependencies.context(), disk.disk())));
    }
    List<BackupTarget.Disk> disks = List.copyOf(bySnapshot.values());
    Instant expires =
        dependencies
            .context()
            .read(tx ->
                RemarkRow.ROWS
                    .in(tx, group.disks().getFirst().disk().pool())
                    .get(disks.getFirst().snapshot().id()))
            .map(RemarkRow::expiry)
            .orElse(null);
    VmView vm = group.vm();
    if (vm == null) {
      return new BackupTarget.Source(
          disks.getFirst().name(),
          disks.getFirst().id(),
          null,
          disks,
          reader,
          takeOver,
          null,
          expires);
    }
    return new BackupTarget.Source(
        vm.name(),
        new VmCatalog(dependencies.context()).id(vm.name()).orElse(disks.getFirst().id()),
        state(vm, bySnapshot, selection),
        disks,
        reader,
        takeOver,
        settings.of(vm, to),
        expires);
  }

  /// The state of the VM snapshot that the selected snapshots form.
  private ReplicaState state(
      VmView vm, Map<UUID, BackupTarget.Disk> disks, SourceSnapshots.Selection selection)
      throws IOException {
    Map<UUID, SavedVmState> states = stateIndex.of(disks.keySet());
    for (UUID snapshot : disks.keySet()) {
      SavedVmState state = states.get(snapshot);
      if (state != null
          && state.isOfWholeVm()
          && state.record().disks().stream().allMatch(each -> disks.containsKey(each.snapshot()))) {
        ReplicaState whole =
            StateOffers.of(
                state,
                member ->
                    new ReplicaState.Member(
                        Objects.requireNonNull(disks.get(member.snapshot())).name(),
                        member.snapshot(),
                        member.device()));
        return StateOffers.limited(whole, _ -> true, false);
      }
    }
    throw refusal(
        selection,
        "the newest snapshot of VM '%s' is not one of the whole VM".formatted(vm.name()));
  }

  private VarveException refusal(SourceSnapshots.Selection selection, String reason) {
    VarveException failure = selection.failure();
    return failure != null
        ? failure
        : new RefusedException(
            ProblemCode.SNAPSHOT_NOT_FOUND,
            String.join(
                "; ", Stream.concat(Stream.of(reason), selection.warnings().stream()).toList()),
            "Take a snapshot, and schedule a VM instead of its disks.");
  }

  private void record(ResolvedDisk found, BackupTarget.Disk disk, boolean last) {
    SourceHistory history = SourceHistory.of(services, address(found));
    // A backup has no history, so other branches do not count as omitted.
    List<UUID> others =
        history.besides(history.find(disk.snapshot().id())).stream().map(SnapshotView::id).toList();
    new ReplicationState(dependencies.context())
        .replicated(
            found,
            to,
            disk.name(),
            disk.snapshot().id(),
            others,
            true,
            null,
            last ? null : disk.snapshot().created());
    Set<UUID> stored = Set.of(disk.snapshot().id());
    new ReplicationState(dependencies.context()).delivered(found, to, stored, stored);
    dependencies.replicaHolds().afterTransfer(address(found));
  }

  /// A snapshot whose backup is gone must not leave the VM.
  private void recordListing(ResolvedDisk found, BackupTarget.Stored stored, Keep rule) {
    Context context = dependencies.context();
    Map<UUID, SnapshotView> local = new HashMap<>();
    SourceHistory.of(services, address(found)).all().forEach(view -> local.put(view.id(), view));
    Map<UUID, String> listed = stored.snapshots().getOrDefault(found.disk().id(), Map.of());
    new ReplicationState(context).delivered(found, to, local.keySet(), listed.keySet());
    // A repository reports its own losses, and can tell them from deletes.
    RetainedHistory.read(context, found, to).update(rule, listed, local, _ -> {});
  }
}
