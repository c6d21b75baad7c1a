// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Revert;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.disk.diff.CopyOfSnapshot;
import io.varve.engine.internal.protection.replication.ReplicationDependencies;
import io.varve.engine.internal.protection.replication.TreeFetch;
import io.varve.engine.internal.protection.replication.source.ReplicationState;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.store.lifecycle.PredecessorRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.lifecycle.ThinnedRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.HiddenPools;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.AutomaticNames;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.VmDiskView;
import io.varve.engine.model.VmSnapshotView;
import io.varve.engine.model.VmView;
import io.varve.engine.recovery.Histories;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.text.Names;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.Set;
import java.util.UUID;
import java.util.function.ToLongFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// Implements [Histories]. A fetch stores no progress: each copy records its origin in its header,
/// and the VM state is copied last.
record HistoriesImpl(Context context, ReplicationDependencies replication, EngineServices services)
    implements Histories {
  private ResolvedDisk disk(String address) {
    return replication.resolver().disk(DiskAddress.parseDisk(address));
  }

  private List<ResolvedDisk> disks(VmView vm) {
    return vm.disks().stream()
        .map(VmDiskView::disk)
        .filter(Objects::nonNull)
        .distinct()
        .map(this::disk)
        .toList();
  }

  private Optional<SnapshotRow> snapshot(ResolvedDisk disk, String name) {
    return context.read(tx -> tx.snapshot(disk.disk().id(), name));
  }

  @Override
  public List<State> local(VmView vm) {
    return Problems.reading(() -> {
      List<ResolvedDisk> disks = disks(vm);
      return vm.snapshots().stream()
          .filter(each -> isComplete(vm, each))
          .map(each -> new State(each.name(), each.created(), ids(disks, each), null))
          .toList();
    });
  }

  @Override
  public List<Revert> reverts(VmView vm) {
    return Problems.reading(() ->
        disks(vm).stream()
            .findFirst()
            .map(first -> context.read(tx -> reverts(tx, first.disk())))
            .orElse(List.of()));
  }

  /// A layer of the present branch began with a revert if another branch had ended since its parent
  /// was frozen.
  private static List<Revert> reverts(CatalogTx tx, DiskRow disk) {
    Map<UUID, Long> taken = new HashMap<>();
    tx.snapshots(disk.id()).stream()
        .filter(row -> row.kind() == SnapshotKind.STORAGE)
        .forEach(row -> taken.put(row.layer(), row.createdMillis()));
    Map<UUID, LayerRow> others = new HashMap<>();
    tx.layersOfFamily(disk.family()).stream()
        .filter(layer -> layer.disk().equals(disk.id()))
        .forEach(layer -> others.put(layer.id(), layer));
    List<LayerRow> branch = new ArrayList<>();
    for (LayerRow at = others.remove(disk.activeLayer());
        at != null;
        at = others.remove(at.parent())) {
      branch.addFirst(at);
    }
    ToLongFunction<LayerRow> time = layer -> taken.getOrDefault(layer.id(), layer.frozenMillis());
    List<Revert> reverts = new ArrayList<>();
    for (int i = 1; i < branch.size(); i++) {
      long to = time.applyAsLong(branch.get(i - 1));
      long at = branch.get(i).createdMillis();
      others.values().stream()
          .mapToLong(time)
          .filter(each -> each > to && each <= at)
          .max()
          .ifPresent(last ->
              reverts.add(
                  new Revert(
                      Instant.ofEpochMilli(at),
                      Instant.ofEpochMilli(to),
                      Instant.ofEpochMilli(last))));
    }
    return reverts;
  }

  private List<UUID> ids(List<ResolvedDisk> disks, VmSnapshotView view) {
    List<UUID> ids = new ArrayList<>();
    for (ResolvedDisk disk : disks) {
      if (view.ids().containsKey(disk.address()) && disk.poolDir().virtual()) {
        snapshot(disk, view.name()).ifPresent(row -> ids.add(origin(disk, row)));
      }
    }
    // These include the disks that the VM no longer has.
    ids.addAll(view.ids().values());
    return ids;
  }

  private UUID origin(ResolvedDisk disk, SnapshotRow row) {
    try {
      return Objects.requireNonNullElse(
          CopyOfSnapshot.origin(context, disk.poolDir(), row), row.id());
    } catch (IOException e) {
      context.warn("snapshot %s@%s cannot be read".formatted(disk.address(), row.name()), e);
      return row.id();
    }
  }

  @Override
  public boolean isLocal(VmView vm, String name) {
    return Problems.reading(() ->
        vm.snapshots().stream().anyMatch(each -> each.name().equals(name) && isComplete(vm, each)));
  }

  /// An expiring copy without a VM state is what an interrupted fetch leaves. A revert to it would
  /// omit the UEFI variables and the TPM state.
  private boolean isComplete(VmView vm, VmSnapshotView view) {
    return view.problem() == null
        && (view.asked() != null
            || disks(vm).stream().noneMatch(disk -> isFetched(disk, view.name())));
  }

  private boolean isFetched(ResolvedDisk disk, String name) {
    return snapshot(disk, name)
        .filter(
            row -> context.read(tx -> RemarkRow.of(tx, disk.disk(), row.id())).expires() != null)
        .filter(row -> !origin(disk, row).equals(row.id()))
        .isPresent();
  }

  /// One disk's part of a state at a destination.
  private record Member(ReplicaDisk replica, ReplicaSnapshot snapshot) {}

  /// By snapshot id, because the disks in a repository need not have distinct names.
  private static Map<UUID, Member> index(ReplicaInventory inventory) {
    Map<UUID, Member> index = new HashMap<>();
    for (ReplicaDisk disk : inventory.disks()) {
      disk.snapshots().forEach(each -> index.put(each.id(), new Member(disk, each)));
    }
    return index;
  }

  /// Empty unless all are listed.
  private static List<Member> members(ReplicaState state, Map<UUID, Member> index) {
    List<Member> members =
        state.disks().stream()
            .map(each -> index.get(each.snapshot()))
            .filter(Objects::nonNull)
            .toList();
    return members.size() == state.disks().size() ? members : List.of();
  }

  @Override
  public List<State> stored(VmView vm, ReplicaInventory destination) {
    return Problems.reading(() -> {
      UUID id = new VmCatalog(context).id(vm.name()).orElse(null);
      Set<UUID> own = disks(vm).stream().map(disk -> disk.disk().id()).collect(Collectors.toSet());
      Map<UUID, Member> index = index(destination);
      List<State> states = new ArrayList<>();
      for (ReplicaState state : destination.states()) {
        List<Member> members = members(state, index);
        // A VM that is registered again has a new id.
        boolean ofVm =
            (id != null && id.equals(state.vmId()))
                || (state.vm().equals(vm.name())
                    && members.stream().allMatch(each -> own.contains(each.replica.source())));
        boolean whole = state.missingDisks().isEmpty() || members.size() >= own.size();
        if (ofVm && whole && !members.isEmpty()) {
          List<UUID> ids =
              members.stream()
                  .flatMap(each -> Stream.of(each.snapshot.origin(), each.snapshot.id()))
                  .toList();
          states.add(new State(members.getFirst().snapshot.name(), state.taken(), ids, state));
        }
      }
      return states;
    });
  }

  /// Finds the VM's disk for each member. It has another id if it was restored or moved since.
  private SequencedMap<Member, ResolvedDisk> targets(
      VmView vm, ReplicaInventory inventory, ReplicaState state) {
    List<ResolvedDisk> disks = disks(vm);
    SequencedMap<Member, ResolvedDisk> targets = new LinkedHashMap<>();
    for (Member member : members(state, index(inventory))) {
      ReplicaDisk replica = member.replica;
      ResolvedDisk disk =
          Stream.concat(
                  disks.stream()
                      .filter(
                          each -> PredecessorRow.continues(context, each.disk(), replica.source())),
                  disks.stream().filter(each -> each.disk().name().equals(replica.name())))
              .findFirst()
              .orElse(null);
      if (disk == null || targets.containsValue(disk) || !disk.poolDir().virtual()) {
        throw new RefusedException(
            ProblemCode.DISK_NOT_FOUND,
            "@%s includes the disk '%s', which VM '%s' does not have on virtual storage"
                .formatted(member.snapshot.name(), replica.name(), vm.name()),
            "Restore that state as another VM; see: varve vm restore --help");
      }
      RestoreRow.requireComplete(context, disk.disk());
      if (context.read(tx -> tx.snapshots(disk.disk().id())).stream()
          .noneMatch(row -> row.kind() == SnapshotKind.STORAGE)) {
        throw new RefusedException(
            ProblemCode.NOT_THE_BASE,
            disk.address() + " has no snapshot from which a fetched state could branch",
            "Take one first: varve vm snapshot %s@before-revert".formatted(vm.name()));
      }
      targets.put(member, disk);
    }
    if (targets.isEmpty()) {
      throw deleted(vm, state);
    }
    return targets;
  }

  private static NotFoundException deleted(VmView vm, ReplicaState state) {
    return new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND,
        "the destination no longer has %s@%s".formatted(vm.name(), state.name()),
        "List the states: varve vm show " + vm.name());
  }

  @Override
  public List<String> previewFetch(VmView vm, ReplicaInventory destination, ReplicaState state) {
    return Problems.reading(() ->
        targets(vm, destination, state).values().stream().map(ResolvedDisk::address).toList());
  }

  @Override
  public String fetch(VmView vm, ReplicaReader destination, ReplicaState state, boolean memory) {
    return Problems.guard(() -> {
      SequencedMap<Member, ResolvedDisk> targets = targets(vm, destination.list(), state);
      Map<String, DiskAddress> into = new HashMap<>();
      Map<String, String> names = new HashMap<>();
      targets.forEach((member, disk) -> {
        into.put(member.replica.name(), DiskAddress.parseDisk(disk.address()));
        names.put(member.replica.name(), disk.disk().name());
      });
      TreeFetch tree =
          new TreeFetch(
                  replication, services, destination, targets.firstEntry().getValue().poolDir())
              .into(into);
      if (members(state, index(tree.begin(names))).isEmpty()) {
        throw deleted(vm, state);
      }
      Map<UUID, DiskAddress> copies = tree.copies();
      String name = localName(vm, targets, copies);
      Instant expires = Instant.ofEpochMilli(context.now()).plus(FETCHED_FOR);
      for (Member member : targets.keySet()) {
        if (!copies.containsKey(member.snapshot.id())) {
          tree.copyAs(member.snapshot, name, expires);
          context.step("fetch", "disk");
        }
      }
      tree.copyState(state, memory);
      requireNamed(targets.keySet(), tree.copies(), name);
      return name;
    });
  }

  /// The name that some disks already have for the state, or else one that is free on all.
  private String localName(
      VmView vm, SequencedMap<Member, ResolvedDisk> targets, Map<UUID, DiskAddress> copies) {
    List<ResolvedDisk> disks = disks(vm);
    String wanted = targets.firstEntry().getKey().snapshot.name();
    return targets.keySet().stream()
        .map(each -> copies.get(each.snapshot.id()))
        .filter(Objects::nonNull)
        .map(Resolver::snapshotName)
        .findFirst()
        .orElseGet(() ->
            AutomaticNames.free(
                Names.isValid(wanted) ? wanted : "fetched",
                name -> disks.stream().anyMatch(disk -> snapshot(disk, name).isPresent())));
  }

  /// A revert goes by the name, which one disk may have for another snapshot.
  private static void requireNamed(
      Set<Member> members, Map<UUID, DiskAddress> copies, String name) {
    for (Member member : members) {
      DiskAddress copy = Objects.requireNonNull(copies.get(member.snapshot.id()));
      if (!name.equals(copy.snapshot())) {
        throw new RefusedException(
            ProblemCode.CONFLICT,
            "%s belongs to @%s, but has another name".formatted(copy, name),
            "Rename it: varve snapshot rename %s %s".formatted(copy, name));
      }
    }
  }

  @Override
  public Optional<String> replicaName(String disk, String to) {
    return Problems.reading(() ->
        replication
            .resolver()
            .idOf(disk)
            .flatMap(_ -> new ReplicationState(context).find(disk(disk), to))
            .map(ReplicationRow::name)
            .filter(Names::isValid));
  }

  @Override
  public Optional<Instant> firstFailure(String disk, String to) {
    return Problems.reading(
        () -> new ReplicationState(context).find(disk(disk), to).map(ReplicationRow::firstFailure));
  }

  @Override
  public List<Thinned> thinned() {
    return Problems.reading(() -> {
      List<Thinned> all = new ArrayList<>();
      for (PoolRow pool : context.read(CatalogTx::pools)) {
        for (ThinnedRow row : context.read(tx -> ThinnedRow.ROWS.in(tx, pool.id()).list())) {
          context
              .read(tx ->
                  tx.disk(row.disk())
                      .filter(disk ->
                          tx.snapshots(disk.id()).stream()
                              .noneMatch(each -> each.id().equals(row.snapshot()))))
              .filter(disk ->
                  disk.pool().equals(pool.id()) && !HiddenPools.hides(context, row.destination()))
              .ifPresent(disk ->
                  all.add(
                      new Thinned(
                          row.snapshot(),
                          pool.name() + "/" + disk.name(),
                          row.name(),
                          row.destination())));
        }
      }
      all.sort(Comparator.comparing(Thinned::name));
      return all;
    });
  }

  @Override
  public void accept(Thinned loss) {
    Problems.guard(() -> {
      UUID pool = disk(loss.disk()).disk().pool();
      context.write(tx -> ThinnedRow.ROWS.in(tx, pool).delete(loss.snapshot()));
      return true;
    });
  }
}
