// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.replication;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.EngineComponents;
import io.varve.engine.internal.lifecycle.ReplicaRow;
import io.varve.engine.internal.lifecycle.SourceId;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.pool.Problems;
import io.varve.engine.internal.state.SavedVmState;
import io.varve.engine.internal.state.VmStates;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.ReplicaState;
import io.varve.engine.replica.SnapshotChanges;
import java.io.IOException;
import java.io.OutputStream;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/// Reads disks of this home. Only what [#list] returns can be opened, so that is the one place that
/// decides what a peer may see.
final class LocalReader implements ReplicaReader {
  private final EngineComponents parts;
  private final Context context;
  private final Problems.Body<List<Source>> sources;
  private volatile Index index = new Index(Map.of(), Map.of());

  /// A disk to list.
  ///
  /// @param row null if it is not recorded as a replica
  /// @param all also list the snapshots that were not received
  private record Source(String name, Resolver.Found found, @Nullable ReplicaRow row, boolean all) {}

  /// What the last listing contained.
  private record Index(Map<UUID, Listed> snapshots, Map<UUID, SavedVmState> states) {}

  private record Listed(Source disk, SnapshotView view) {}

  private LocalReader(EngineComponents parts, Problems.Body<List<Source>> sources) {
    this.parts = parts;
    this.context = parts.context();
    this.sources = sources;
  }

  /// @param sender only the replicas that are recorded under this name; null for all
  static LocalReader ofReplicas(EngineComponents parts, PoolSite site, @Nullable String sender)
      throws IOException {
    site.requirePresent();
    return new LocalReader(
        parts,
        () -> {
          List<Source> found = new ArrayList<>();
          for (DiskRow disk : parts.context().read(tx -> tx.disksOfPool(site.row().id()))) {
            ReplicaRow row = parts.context().read(tx -> ReplicaRow.of(tx, disk)).orElse(null);
            if (sender == null || (row != null && sender.equals(row.sender()))) {
              found.add(new Source(disk.name(), new Resolver.Found(site, disk), row, false));
            }
          }
          return found;
        });
  }

  static LocalReader ofDisks(EngineComponents parts, List<DiskAddress> disks) {
    return new LocalReader(
        parts,
        () ->
            disks.stream()
                .map(parts.resolver()::disk)
                .map(found -> new Source(found.address(), found, null, true))
                .toList());
  }

  @Override
  public ReplicaInventory list() {
    return Problems.guard(() -> {
      Map<UUID, Listed> listed = new LinkedHashMap<>();
      Map<UUID, UUID> origins = new HashMap<>();
      for (Source disk : sources.run()) {
        Map<UUID, UUID> received = Replica.origins(context, disk.found);
        if (disk.all || !received.isEmpty()) {
          origins.putAll(received);
          for (SnapshotView view : parts.snapshotViews().list(disk.found)) {
            if (disk.all || received.containsKey(view.id())) {
              listed.put(view.id(), new Listed(disk, view));
            }
          }
        }
      }
      List<ReplicaDisk> disks = new ArrayList<>();
      for (Source source : sources.run()) {
        List<SnapshotView> own =
            listed.values().stream()
                .filter(each -> each.disk.found.disk().id().equals(source.found.disk().id()))
                .map(Listed::view)
                .toList();
        if (source.all || !own.isEmpty()) {
          disks.add(disk(source, own, listed.keySet(), origins));
        }
      }
      Map<UUID, SavedVmState> states = new HashMap<>();
      List<ReplicaState> offers = states(listed, states);
      index = new Index(listed, states);
      return new ReplicaInventory(disks, offers);
    });
  }

  private ReplicaDisk disk(
      Source source, List<SnapshotView> own, Set<UUID> listed, Map<UUID, UUID> origins) {
    Resolver.Found found = source.found;
    ReplicationState remarks = new ReplicationState(context);
    Map<String, UUID> byName = new HashMap<>();
    own.forEach(view -> byName.put(view.name(), view.id()));
    Map<UUID, UUID> layers = new HashMap<>();
    context
        .read(tx -> tx.snapshots(found.disk().id()))
        .forEach(row -> layers.put(row.id(), row.layer()));
    List<ReplicaSnapshot> snapshots = new ArrayList<>();
    UUID current = below(found.disk().activeLayer(), listed);
    for (SnapshotView view : own) {
      boolean compute = view.kind() == SnapshotKind.COMPUTE;
      UUID layer = layers.get(view.id());
      snapshots.add(
          new ReplicaSnapshot(
              view.id(),
              origins.getOrDefault(view.id(), view.id()),
              view.name(),
              compute || layer == null ? byName.get(view.parent()) : below(layer, listed),
              view.created(),
              Math.max(0, view.size()),
              remarks.description(found, view),
              remarks.isAutomatic(found, view)));
      current = compute && view.current() ? view.id() : current;
    }
    ReplicaRow row = source.row;
    SourceId sender = row == null ? null : row.source();
    return new ReplicaDisk(
        source.name,
        sender == null ? null : sender.disk(),
        row == null ? null : row.vm(),
        row != null && listed.contains(row.base()) ? row.base() : current,
        TreeFetch.parentsFirst(snapshots));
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
    List<SavedVmState> all = new VmStates(context).all();
    Map<UUID, SavedVmState> best = StateIntake.bySnapshot(all);
    List<ReplicaState> offers = new ArrayList<>();
    for (SavedVmState state : all) {
      if (state.record().disks().stream()
          .anyMatch(each ->
              listed.containsKey(each.snapshot()) && state.equals(best.get(each.snapshot())))) {
        byId.put(state.record().id(), state);
        offers.add(
            StateOffers.of(
                state,
                member -> {
                  Listed snapshot = listed.get(member.snapshot());
                  return snapshot == null
                      ? null
                      : new ReplicaState.Member(
                          snapshot.disk.name, member.snapshot(), member.device());
                }));
      }
    }
    return offers;
  }

  /// Looks in the last listing, and then in a new one.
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
    if (listed.view.kind() == SnapshotKind.COMPUTE) {
      return SourceHistory.address(listed.view);
    }
    Resolver.Found found = listed.disk.found;
    SnapshotRow row =
        context.read(tx -> tx.snapshots(found.disk().id())).stream()
            .filter(each -> each.id().equals(id))
            .findFirst()
            .orElseThrow(() -> notFound(id));
    return Replica.addressOf(context, found.site(), row);
  }

  /// True for a state that this home created itself.
  boolean isOwn(UUID state) {
    return !find(state, Index::states).isReceived();
  }

  @Override
  public void copyFile(UUID state, String file, OutputStream out) {
    Problems.guard(() -> {
      StateOffers.copy(find(state, Index::states), file, out);
      return true;
    });
  }

  @Override
  public LocalContent open(String disk, UUID snapshot) {
    return new LocalContent(parts, address(snapshot));
  }

  @Override
  public SnapshotChanges changes(String disk, @Nullable UUID base, UUID snapshot) {
    return Problems.guard(() ->
        LocalChanges.open(
            parts, base == null ? null : address(base), address(snapshot), (_, _) -> {}));
  }

  @Override
  public void close() {}
}
