// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.VarveException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.diff.CopyOfSnapshot;
import io.varve.engine.internal.disk.integrity.AcceptedChange;
import io.varve.engine.internal.disk.integrity.KnownDamage;
import io.varve.engine.internal.store.lifecycle.GenerationRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.replica.DamagedReads;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.engine.replica.SnapshotChanges;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Finds an earlier restored snapshot that a new disk can be a fast clone of, because the two share
/// their data at the source.
///
/// That is the nearest ancestor that has a copy. Without one, it is the relative with the fewest
/// differences, so the order of the restores does not change the space that they need.
public record SharedBases(
    Context context, PoolDirectory poolDir, ReplicaReader source, ReplicaInventory inventory) {
  /// Bounds the differences that are computed for one disk.
  private static final int MAX_COMPARED = 8;

  /// @param id at the source
  public record Base(UUID id, SnapshotRow copy) {}

  /// @param disk the replica that has `next`
  /// @param family the only one that may have the copy; null for any
  public @Nullable Base find(String disk, ReplicaSnapshot next, @Nullable UUID family)
      throws IOException {
    Map<UUID, ReplicaSnapshot> all = snapshots();
    Map<UUID, SnapshotRow> copies = copies(relatives(disk, next), family);
    for (ReplicaSnapshot at = all.remove(next.parent()); at != null; at = all.remove(at.parent())) {
      SnapshotRow copy = copies.get(at.id());
      if (copy != null && isIntact(copy)) {
        return new Base(at.id(), copy);
      }
    }
    return copies.isEmpty() ? null : closest(disk, next, copies);
  }

  /// Estimates the base among snapshots that are not restored yet, and returns its id at the
  /// source.
  ///
  /// @param planned tests the origin of a snapshot
  public @Nullable UUID findPlanned(String disk, ReplicaSnapshot next, Predicate<UUID> planned) {
    List<UUID> candidates =
        relatives(disk, next).stream()
            .filter(each -> planned.test(each.origin()))
            .map(ReplicaSnapshot::id)
            .toList();
    if (candidates.stream().anyMatch(id -> id.equals(next.parent()))) {
      return next.parent();
    }
    return candidates.stream()
        .limit(MAX_COMPARED)
        .min(Comparator.comparingLong(id -> dataBytes(disk, id, next)))
        .orElse(null);
  }

  private Map<UUID, ReplicaSnapshot> snapshots() {
    Map<UUID, ReplicaSnapshot> all = new LinkedHashMap<>();
    inventory.disks().forEach(each -> each.snapshots().forEach(one -> all.put(one.id(), one)));
    return all;
  }

  /// The snapshots at the source that could be the base of `next`.
  public List<ReplicaSnapshot> relatives(String disk, ReplicaSnapshot next) {
    List<ReplicaSnapshot> all = List.copyOf(snapshots().values());
    Map<UUID, UUID> roots = new HashMap<>();
    for (ReplicaSnapshot each : TreeFetch.parentsFirst(all)) {
      roots.put(each.id(), roots.getOrDefault(each.parent(), each.id()));
    }
    List<ReplicaSnapshot> relatives = new ArrayList<>(source.relatives(disk));
    all.stream()
        .filter(each -> Objects.equals(roots.get(each.id()), roots.get(next.id())))
        .filter(each -> !each.equals(next) && each.size() <= next.size())
        .forEach(relatives::add);
    return relatives;
  }

  /// The shortest chains are compared, so that clones do not pile up on one another.
  private @Nullable Base closest(String disk, ReplicaSnapshot next, Map<UUID, SnapshotRow> copies)
      throws IOException {
    List<Base> candidates =
        copies.entrySet().stream()
            .map(each -> new Base(each.getKey(), each.getValue()))
            .sorted(Comparator.comparingInt(each -> depth(each.copy)))
            .limit(MAX_COMPARED)
            .toList();
    Base best = null;
    long least = dataBytes(disk, null, next);
    for (Base each : candidates) {
      long bytes = isIntact(each.copy) ? dataBytes(disk, each.id, next) : Long.MAX_VALUE;
      if (bytes < least) {
        best = each;
        least = bytes;
      }
    }
    return best;
  }

  /// Damage rules a base out. If it is in `next` itself, its copy reports that.
  private long dataBytes(String disk, @Nullable UUID base, ReplicaSnapshot next) {
    try (SnapshotChanges changes = source.changes(disk, base, next.id())) {
      return changes.summary().dataBytes();
    } catch (VarveException e) {
      if (!DamagedReads.isDamage(e)) {
        throw e;
      }
      return Long.MAX_VALUE;
    }
  }

  private int depth(SnapshotRow row) {
    return context.read(tx -> Layers.chain(tx, Layers.require(tx, row.layer()))).size();
  }

  private boolean isIntact(SnapshotRow copy) throws IOException {
    List<LayerRow> chain = context.read(tx -> Layers.chain(tx, Layers.require(tx, copy.layer())));
    return chain.stream().map(poolDir::file).allMatch(Files::exists)
        && AcceptedChange.of(context, poolDir, copy.id()).isEmpty()
        && new KnownDamage(context).in(poolDir, copy.layer()).isEmpty();
  }

  /// The restored copies of these snapshots, by their ids at the source. A copy has the time of its
  /// original, so few headers are read. Replicas are left out, and so are unfinished and temporary
  /// restores, whose disks may be deleted.
  private Map<UUID, SnapshotRow> copies(List<ReplicaSnapshot> wanted, @Nullable UUID family) {
    Map<Long, List<ReplicaSnapshot>> byTime =
        wanted.stream().collect(Collectors.groupingBy(each -> each.created().toEpochMilli()));
    List<SnapshotRow> rows =
        context.read(tx -> tx.disksOfPool(poolDir.row().id())).stream()
            .filter(disk -> (family == null || disk.family().equals(family)) && isRestored(disk))
            .flatMap(disk -> context.read(tx -> tx.snapshots(disk.id())).stream())
            .filter(row -> byTime.containsKey(row.createdMillis()))
            .toList();
    Map<UUID, SnapshotRow> copies = new LinkedHashMap<>();
    for (SnapshotRow row : rows) {
      try {
        UUID origin = CopyOfSnapshot.origin(context, poolDir, row);
        byTime.getOrDefault(row.createdMillis(), List.of()).stream()
            .filter(each -> each.origin().equals(origin))
            .forEach(each -> copies.putIfAbsent(each.id(), row));
      } catch (IOException e) {
        context.warn("a restored disk cannot share the data of @" + row.name(), e);
      }
    }
    return copies;
  }

  private boolean isRestored(DiskRow disk) {
    return GenerationRow.of(context, disk).filter(row -> !row.copy()).isPresent()
        && context.read(tx -> ReplicaRow.of(tx, disk)).isEmpty();
  }
}
