// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.history.Timestamps;
import io.varve.engine.internal.protection.replication.source.SourceHistory;
import io.varve.engine.internal.store.lifecycle.FormerNamesRow;
import io.varve.engine.internal.store.lifecycle.MirrorRow;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.RestoreHoldRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.lifecycle.SuccessionRow;
import io.varve.engine.internal.store.lifecycle.TransferPin;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolLocks;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.state.SavedVmState;
import io.varve.engine.internal.store.state.StateRecord;
import io.varve.engine.internal.store.state.VmStates;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.io.OutputStream;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Reads disks of this home. Only what [#list] returns can be opened, so that is the one place that
/// decides what a peer may see.
final class LocalReader implements ReplicaReader {
  private final ReplicationDependencies dependencies;
  private final Context context;
  private final Problems.Body<List<Source>> sources;
  private final Problems.Body<List<SavedVmState>> vmStates;
  private volatile Index index = new Index(Map.of(), Map.of());

  /// By the id of their disk. Guarded by this reader.
  private final Map<UUID, PoolLocks.Held> pins = new HashMap<>();

  /// A disk to list.
  ///
  /// @param row null if it is not recorded as a replica
  private record Source(String name, ResolvedDisk found, @Nullable ReplicaRow row, Scope scope) {}

  /// Which snapshots of a disk are listed.
  private enum Scope {
    RECEIVED,
    /// The storage snapshots that are readable, and the compute snapshots.
    READABLE,
    /// The listing fails if one is unreadable.
    ALL,
    /// Like [#READABLE]. Reading changes records their checksums, and any damage.
    BACKUP
  }

  /// The contents of the last listing.
  private record Index(Map<UUID, Listed> snapshots, Map<UUID, SavedVmState> states) {}

  /// @param snapshot without its parent, unless it is a compute snapshot
  /// @param layer null for a compute snapshot
  /// @param compute the view of a compute snapshot, otherwise null
  private record Listed(
      Source disk,
      ReplicaSnapshot snapshot,
      @Nullable UUID layer,
      @Nullable SnapshotView compute) {}

  private LocalReader(ReplicationDependencies dependencies, Problems.Body<List<Source>> sources) {
    this(dependencies, new VmStates(dependencies.context())::all, sources);
  }

  private LocalReader(
      ReplicationDependencies dependencies,
      Problems.Body<List<SavedVmState>> vmStates,
      Problems.Body<List<Source>> sources) {
    this.vmStates = vmStates;
    this.dependencies = dependencies;
    this.context = dependencies.context();
    this.sources = sources;
  }

  /// @param sender only the replicas that are recorded under this name; null for all
  static LocalReader ofReplicas(
      ReplicationDependencies dependencies, PoolDirectory poolDir, @Nullable String sender)
      throws IOException {
    poolDir.requirePresent();
    return new LocalReader(dependencies, () -> replicas(dependencies, poolDir, sender));
  }

  /// Also lists the pool's mirrors, as the replicas of their VMs.
  static LocalReader ofCopies(ReplicationDependencies dependencies, PoolDirectory poolDir)
      throws IOException {
    poolDir.requirePresent();
    return new LocalReader(
        dependencies,
        () -> withMirrors(dependencies.context(), replicas(dependencies, poolDir, null)));
  }

  /// A mirror belongs to the VM of its newest snapshot, which another host need not know.
  private static List<Source> withMirrors(Context context, List<Source> disks) throws IOException {
    Map<UUID, MirrorRow> mirrors = new HashMap<>();
    disks.forEach(each ->
        MirrorRow.of(context, each.found.disk()).ifPresent(row -> mirrors.put(row.disk(), row)));
    if (mirrors.isEmpty()) {
      return disks;
    }
    Map<UUID, StateRecord> newest = new HashMap<>();
    VmStates states = new VmStates(context);
    states.oldestFirst(states.all()).stream()
        .map(SavedVmState::record)
        .forEach(state -> state.disks().forEach(member -> newest.put(member.disk(), state)));
    List<Source> all = new ArrayList<>();
    for (Source each : disks) {
      MirrorRow mirror = mirrors.get(each.found.disk().id());
      StateRecord state = newest.get(each.found.disk().id());
      if (mirror == null || state == null) {
        all.add(each);
      } else {
        ReplicaRow row =
            new ReplicaRow(
                mirror.disk(),
                null,
                null,
                null,
                state.vm(),
                state.permanentVmId(),
                mirror.settings());
        all.add(new Source(each.name, each.found, row, Scope.READABLE));
      }
    }
    return all;
  }

  private static List<Source> replicas(
      ReplicationDependencies dependencies, PoolDirectory poolDir, @Nullable String sender) {
    List<Source> found = new ArrayList<>();
    for (DiskRow disk : dependencies.context().read(tx -> tx.disksOfPool(poolDir.row().id()))) {
      ReplicaRow row = dependencies.context().read(tx -> ReplicaRow.of(tx, disk)).orElse(null);
      if (sender == null || (row != null && row.isReadableBy(sender))) {
        found.add(new Source(disk.name(), new ResolvedDisk(poolDir, disk), row, Scope.RECEIVED));
      }
    }
    return found;
  }

  static LocalReader ofPool(ReplicationDependencies dependencies, PoolDirectory poolDir)
      throws IOException {
    poolDir.requirePresent();
    return new LocalReader(
        dependencies,
        () ->
            dependencies.context().read(tx -> tx.disksOfPool(poolDir.row().id())).stream()
                .map(disk ->
                    new Source(disk.name(), new ResolvedDisk(poolDir, disk), null, Scope.READABLE))
                .toList());
  }

  static LocalReader ofDisks(ReplicationDependencies dependencies, List<DiskAddress> disks) {
    return new LocalReader(
        dependencies,
        () ->
            disks.stream()
                .map(dependencies.resolver()::disk)
                .map(found -> new Source(found.address(), found, null, Scope.ALL))
                .toList());
  }

  /// @param states the only VM states that it lists
  static LocalReader ofBackup(
      ReplicationDependencies dependencies, List<ResolvedDisk> disks, List<SavedVmState> states) {
    return new LocalReader(
        dependencies,
        () -> states,
        () ->
            disks.stream()
                .map(disk -> new Source(disk.address(), disk, null, Scope.BACKUP))
                .toList());
  }

  @Override
  public ReplicaInventory list() {
    return Problems.guard(() -> {
      Map<UUID, Listed> listed = new HashMap<>();
      Map<Source, List<String>> unreadable = new HashMap<>();
      Map<Source, List<Listed>> byDisk = new LinkedHashMap<>();
      for (Source disk : sources.run()) {
        List<String> damaged = new ArrayList<>();
        List<Listed> own = storageSnapshots(disk, damaged);
        if (disk.scope != Scope.RECEIVED) {
          own.addAll(computeSnapshots(disk));
        }
        if (disk.scope != Scope.RECEIVED
            || !own.isEmpty()
            || (disk.row != null && !damaged.isEmpty())) {
          unreadable.put(disk, damaged);
          own.forEach(each -> listed.put(each.snapshot.id(), each));
          byDisk.put(disk, own);
        }
      }
      List<ReplicaDisk> disks = new ArrayList<>();
      byDisk.forEach((disk, own) ->
          disks.add(disk(disk, own, listed.keySet(), unreadable.getOrDefault(disk, List.of()))));
      Map<UUID, SavedVmState> states = new HashMap<>();
      List<ReplicaState> offers = states(listed, states);
      index = new Index(listed, states);
      return new ReplicaInventory(disks, offers);
    });
  }

  /// Reads only headers, so that a listing takes the same time for any disk size. A damaged layer
  /// is left out with a warning, because a restore may not need it.
  ///
  /// @param damaged receives the names of those snapshots
  private List<Listed> storageSnapshots(Source disk, List<String> damaged) {
    List<Listed> own = new ArrayList<>();
    for (SnapshotRow row : context.read(tx -> tx.snapshots(disk.found.disk().id()))) {
      if (row.kind() != SnapshotKind.STORAGE) {
        continue;
      }
      LayerRow stored = context.read(tx -> Layers.require(tx, row.layer()));
      try (Qcow2Layer layer = LayerFiles.openToInspect(disk.found.poolDir().file(stored))) {
        UUID origin = layer.identity().map(VarveIdentity::origin).orElse(null);
        if (disk.scope != Scope.RECEIVED || origin != null) {
          Instant created = date(disk, row);
          RemarkRow remark = remark(disk, row.id());
          ReplicaSnapshot snapshot =
              new ReplicaSnapshot(
                  row.id(),
                  origin == null ? row.id() : origin,
                  row.name(),
                  null,
                  created,
                  layer.size(),
                  remark.description(),
                  remark.isAutomatic(row.name()),
                  formerNames(disk, row.id()));
          own.add(new Listed(disk, snapshot, row.layer(), null));
        }
      } catch (IOException e) {
        if (disk.scope == Scope.ALL) {
          throw Problems.of(e);
        }
        damaged.add(row.name());
        context.warn("snapshot %s@%s cannot be read".formatted(disk.name, row.name()), e);
      }
    }
    return own;
  }

  private List<Listed> computeSnapshots(Source disk) throws IOException {
    List<SnapshotView> views = dependencies.snapshotViews().list(disk.found);
    Map<String, UUID> byName = new HashMap<>();
    views.forEach(view -> byName.put(view.name(), view.id()));
    List<Listed> own = new ArrayList<>();
    for (SnapshotView view : views) {
      if (view.kind() == SnapshotKind.COMPUTE) {
        RemarkRow remark = remark(disk, view.id());
        ReplicaSnapshot snapshot =
            new ReplicaSnapshot(
                view.id(),
                view.id(),
                view.name(),
                byName.get(view.parent()),
                view.created(),
                view.size(),
                remark.description(),
                remark.isAutomatic(view.name()),
                List.of());
        own.add(new Listed(disk, snapshot, null, view));
      }
    }
    return own;
  }

  private List<String> formerNames(Source disk, UUID owner) {
    return FormerNamesRow.of(context, disk.found.disk().pool(), owner);
  }

  private Instant date(Source disk, SnapshotRow snapshot) {
    return context.read(tx -> RemarkRow.dateOf(tx, disk.found.disk().pool(), snapshot));
  }

  private RemarkRow remark(Source disk, UUID snapshot) {
    return context.read(tx -> RemarkRow.of(tx, disk.found.disk(), snapshot));
  }

  private ReplicaDisk disk(
      Source source, List<Listed> own, Set<UUID> listed, List<String> unreadable) {
    List<ReplicaSnapshot> snapshots = new ArrayList<>();
    UUID current = below(source.found.disk().activeLayer(), listed);
    for (Listed each : own) {
      UUID layer = each.layer;
      snapshots.add(layer == null ? each.snapshot : each.snapshot.withParent(below(layer, listed)));
      current = each.compute != null && each.compute.current() ? each.snapshot.id() : current;
    }
    ReplicaRow row = source.row;
    SourceId sender = row == null ? null : row.source();
    UUID base = row == null ? null : row.base();
    // An unreadable base stays current, so that no peer mistakes its parent for the newest state.
    Instant baseCreated =
        context.read(tx -> tx.snapshots(source.found.disk().id())).stream()
            .filter(each -> each.id().equals(base))
            .map(each -> date(source, each))
            .findFirst()
            .orElse(null);
    boolean exists = listed.contains(base) || baseCreated != null;
    // A sender that identifies itself sets the base when its transfer is complete.
    boolean unfinished = sender != null && base == null;
    return new ReplicaDisk(
        source.name,
        sender == null ? null : sender.disk(),
        row == null ? null : row.vm(),
        exists || unfinished ? base : current,
        TreeFetch.parentsFirst(snapshots),
        unreadable,
        row == null ? null : row.vmId(),
        formerNames(source, source.found.disk().id()),
        context.read(tx -> SuccessionRow.of(tx, source.found.disk())).generation(),
        baseCreated);
  }

  /// The nearest listed snapshot that a layer is backed by.
  private @Nullable UUID below(UUID layer, Set<UUID> listed) {
    return context
        .read(tx -> {
          UUID at = tx.layer(layer).map(LayerRow::parent).orElse(null);
          for (int depth = 0; at != null && depth < Layers.MAX_DEPTH; depth++) {
            Optional<UUID> named =
                tx.snapshotOfLayer(at).map(SnapshotRow::id).filter(listed::contains);
            if (named.isPresent()) {
              return named;
            }
            at = tx.layer(at).map(LayerRow::parent).orElse(null);
          }
          return Optional.<UUID>empty();
        })
        .orElse(null);
  }

  /// @param byId receives the states that are listed
  private List<ReplicaState> states(Map<UUID, Listed> listed, Map<UUID, SavedVmState> byId)
      throws IOException {
    List<SavedVmState> all = vmStates.run();
    Map<UUID, SavedVmState> best = StateIntake.bySnapshot(all);
    List<SavedVmState> wanted =
        all.stream()
            .filter(state ->
                state.record().disks().stream()
                    .anyMatch(each ->
                        listed.containsKey(each.snapshot())
                            && state.equals(best.get(each.snapshot()))))
            .toList();
    List<ReplicaState> offers = new ArrayList<>();
    for (SavedVmState state : new VmStates(context).oldestFirst(wanted)) {
      byId.put(state.record().id(), state);
      ReplicaState offer =
          StateOffers.listed(
              state,
              member -> {
                Listed snapshot = listed.get(member.snapshot());
                return snapshot == null
                    ? null
                    : new ReplicaState.Member(
                        snapshot.disk.name, member.snapshot(), member.device());
              });
      Listed first = Objects.requireNonNull(listed.get(offer.disks().getFirst().snapshot()));
      offers.add(offer.withTaken(Timestamps.corrected(offer.taken(), first.snapshot.created())));
    }
    return offers;
  }

  /// Searches the cached listing, and then a fresh one.
  private <T> T find(UUID id, Function<Index, Map<UUID, T>> table) {
    if (!table.apply(index).containsKey(id)) {
      list();
    }
    T found = table.apply(index).get(id);
    if (found == null) {
      throw notFound(id);
    }
    return found;
  }

  private static NotFoundException notFound(UUID id) {
    return new NotFoundException(
        ProblemCode.SNAPSHOT_NOT_FOUND,
        "no readable replica has the snapshot or state " + id,
        "It may have been deleted meanwhile. Try again.");
  }

  /// The current address of a listed snapshot, which may have been renamed or deleted since.
  private DiskAddress address(UUID id) {
    Listed listed = find(id, Index::snapshots);
    if (listed.compute != null) {
      return SourceHistory.address(listed.compute);
    }
    ResolvedDisk found = listed.disk.found;
    SnapshotRow row =
        context.read(tx -> tx.snapshots(found.disk().id())).stream()
            .filter(each -> each.id().equals(id))
            .findFirst()
            .orElseThrow(() -> notFound(id));
    return Replica.addressOf(context, found.poolDir(), row);
  }

  /// True for a state that this home created itself.
  boolean isOwn(UUID state) {
    return !find(state, Index::states).isReceived();
  }

  @Override
  public @Nullable String settings(String disk) {
    for (Source each : Problems.guard(sources)) {
      if (each.name.equals(disk) && each.row != null) {
        return each.row.settings();
      }
    }
    return null;
  }

  @Override
  public void copyFile(UUID state, String file, OutputStream out) {
    Problems.guard(() -> {
      StateOffers.copy(context, find(state, Index::states), file, false, out);
      return true;
    });
  }

  @Override
  public LocalContent open(String disk, UUID snapshot) {
    pin(snapshot);
    return new LocalContent(dependencies, address(snapshot));
  }

  @Override
  public SnapshotChanges changes(String disk, @Nullable UUID base, UUID snapshot) {
    pin(snapshot);
    return Problems.guard(() ->
        LocalChanges.open(
            dependencies,
            base == null ? null : address(base),
            address(snapshot),
            find(snapshot, Index::snapshots).disk.scope == Scope.BACKUP,
            (_, _) -> {}));
  }

  @Override
  public void pin(Map<UUID, String> snapshots) {
    snapshots.keySet().forEach(this::pin);
  }

  /// The source of a backup has a [TransferPin] instead.
  private synchronized void pin(UUID snapshot) {
    Source source = find(snapshot, Index::snapshots).disk;
    UUID disk = source.found.disk().id();
    if (source.scope == Scope.BACKUP || pins.containsKey(disk)) {
      return;
    }
    try {
      pins.put(disk, context.locks().readingHistory(source.found.poolDir(), disk));
    } catch (IOException | BusyException e) {
      pins.put(disk, PoolLocks.nothing());
      context.warn(
          "retention may delete snapshots of %s while they are read".formatted(source.name), e);
    }
  }

  @Override
  public void hold(UUID snapshot, UUID restore, String description) {
    if (find(snapshot, Index::snapshots).disk.scope != Scope.RECEIVED) {
      throw new RefusedException(ProblemCode.NOT_ALLOWED_HERE, "only replicas can be held", "");
    }
    dependencies
        .replicaHolds()
        .hold(address(snapshot).diskOnly(), new RestoreHoldRow(snapshot, restore, description));
  }

  @Override
  public void release(UUID restore) {
    for (Source disk : Problems.guard(sources)) {
      DiskRow row = disk.found.disk();
      for (RestoreHoldRow hold :
          context.read(tx -> RestoreHoldRow.ROWS.in(tx, row.pool()).list())) {
        if (disk.scope == Scope.RECEIVED
            && hold.restore().equals(restore)
            && context.read(tx -> tx.snapshots(row.id())).stream()
                .anyMatch(each -> each.id().equals(hold.snapshot()))) {
          dependencies.replicaHolds().release(DiskAddress.parse(disk.found.address()), hold);
        }
      }
    }
  }

  @Override
  public synchronized void close() {
    Problems.guard(() -> {
      for (PoolLocks.Held pin : pins.values()) {
        pin.close();
      }
      pins.clear();
      return true;
    });
  }
}
