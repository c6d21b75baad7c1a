// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.diff.CopyOfSnapshot;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.lifecycle.SuccessionRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.DiskChanges;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.text.Names;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A disk that receives snapshots, as it was when it was read. Its snapshots are known by their ids
/// at the source.
final class Replica {
  private final ReplicationDependencies dependencies;
  private final ResolvedDisk found;
  private final @Nullable ReplicaRow row;
  private final SequencedMap<UUID, SnapshotRow> received = new LinkedHashMap<>();
  private final boolean hasSnapshots;

  private Replica(ReplicationDependencies dependencies, ResolvedDisk found) throws IOException {
    this.dependencies = dependencies;
    this.found = found;
    Context context = dependencies.context();
    List<SnapshotRow> own = context.read(tx -> tx.snapshots(found.disk().id()));
    List<SnapshotRow> rows =
        new ArrayList<>(context.read(tx -> Beneath.of(tx, found.disk())).reversed());
    rows.addAll(own);
    CopyOfSnapshot.origins(context, found.poolDir(), rows)
        .forEach((each, origin) -> received.putLast(origin, each));
    this.hasSnapshots = !own.isEmpty();
    this.row = context.read(tx -> ReplicaRow.of(tx, found.disk())).orElse(null);
  }

  /// Null if there is no such disk.
  static @Nullable Replica find(ReplicationDependencies dependencies, DiskAddress address) {
    try {
      return require(dependencies, address);
    } catch (NotFoundException e) {
      if (e.code() == ProblemCode.DISK_NOT_FOUND) {
        return null;
      }
      throw e;
    }
  }

  static Replica require(ReplicationDependencies dependencies, DiskAddress address) {
    return dependencies
        .operations()
        .opening(
            address, found -> EngineCall.withCachedRows(() -> new Replica(dependencies, found)));
  }

  /// The origin of each received snapshot of a disk, by its id.
  static Map<UUID, UUID> origins(Context context, ResolvedDisk disk) throws IOException {
    return EngineCall.withCachedRows(() -> {
      Map<UUID, UUID> origins = new HashMap<>();
      CopyOfSnapshot.origins(
              context, disk.poolDir(), context.read(tx -> tx.snapshots(disk.disk().id())))
          .forEach((each, origin) -> origins.put(each.id(), origin));
      return origins;
    });
  }

  static DiskAddress addressOf(Context context, PoolDirectory poolDir, SnapshotRow snapshot) {
    String disk = context.read(tx -> Layers.requireDisk(tx, snapshot.disk())).name();
    return new DiskAddress(poolDir.row().name(), disk, snapshot.name());
  }

  /// Checks that a sender may use this disk. It is a replica if it has a [ReplicaRow], or a
  /// received snapshot of its own, as replicas of older versions and disks seeded with `disk apply`
  /// do.
  ///
  /// @param sender the name from the ssh key's command, if it has one
  /// @param source null if the request does not name one
  Replica admit(@Nullable String sender, @Nullable SourceId source) {
    if (row == null && received.values().stream().noneMatch(this::owns)) {
      throw foreign("is not a replica");
    }
    if (row != null && !row.isWritableBy(sender)) {
      throw foreign("is the replica of another sender");
    }
    SourceId recorded = source();
    if (recorded != null && source != null && !recorded.isSameSender(source)) {
      SuccessionRow now = dependencies.context().read(tx -> SuccessionRow.of(tx, found.disk()));
      throw now.formerSources().contains(source.disk())
          ? Succession.superseded(this, now)
          : foreign("is the replica of a disk in another pool");
    }
    return this;
  }

  RefusedException foreign(String what) {
    return new RefusedException(
        ProblemCode.DISK_EXISTS,
        "disk '" + found.address() + "' " + what,
        "Rename that disk on the receiver, or send to another name (POOL/NAME).");
  }

  DiskRow disk() {
    return found.disk();
  }

  @Nullable ReplicaRow row() {
    return row;
  }

  ReplicaRow rowOrEmpty() {
    return row == null ? ReplicaRow.empty(found.disk().id()) : row;
  }

  @Nullable SourceId source() {
    return row == null ? null : row.source();
  }

  /// The received snapshots of the disk and of those that it is a fast clone of, by their ids at
  /// the source, oldest first.
  SequencedMap<UUID, SnapshotRow> received() {
    return received;
  }

  boolean owns(SnapshotRow snapshot) {
    return snapshot.disk().equals(found.disk().id());
  }

  boolean hasSnapshots() {
    return hasSnapshots;
  }

  /// True for a fast clone of a received snapshot that has no snapshots or changes of its own.
  boolean isUnusedClone() throws IOException {
    return !hasSnapshots && !received.isEmpty() && !hasLocalChanges(found);
  }

  /// @throws RefusedException if the replica did not receive that snapshot
  SnapshotRow snapshot(UUID origin) {
    SnapshotRow snapshot = received.get(origin);
    if (snapshot == null) {
      throw new RefusedException(
          ProblemCode.NOT_THE_BASE,
          "replica '" + found.address() + "' has not received snapshot " + origin,
          "Send again.");
    }
    return snapshot;
  }

  DiskAddress addressOf(SnapshotRow snapshot) {
    return addressOf(dependencies.context(), found.poolDir(), snapshot);
  }

  /// The snapshot on which a whole disk is stored as a new branch.
  SnapshotRow newest() {
    if (received.isEmpty()) {
      throw unrelated();
    }
    return received.lastEntry().getValue();
  }

  RefusedException unrelated() {
    return foreign("exists and has no snapshot in common with the source");
  }

  /// The wanted snapshot name, with a number if it is taken. QEMU allows names that Varve does not.
  ///
  /// @param replica null for a new disk
  static String freeName(@Nullable Replica replica, String wanted) {
    String valid = Names.isValid(wanted) ? wanted : "snapshot";
    String name = valid;
    for (int i = 2; replica != null && replica.hasName(name); i++) {
      name = Names.withSuffix(valid, "-" + i);
    }
    return name;
  }

  boolean hasName(String name) {
    return dependencies.context().read(tx -> tx.snapshot(found.disk().id(), name)).isPresent();
  }

  /// Moves the disk to a received snapshot, on whichever branch that is.
  ///
  /// @return false if it has local changes; it stays as it is then
  boolean moveTo(SnapshotRow target) {
    return dependencies
        .operations()
        .onDisk(
            DiskAddress.parseDisk(found.address()),
            now -> {
              if (!now.disk().id().equals(found.disk().id())) {
                throw foreign("is not a replica");
              }
              if (DiskChanges.equalsSnapshot(dependencies.context(), now, target)
                  && target.equals(current(now))) {
                return true;
              }
              if (hasLocalChanges(now)) {
                return false;
              }
              dependencies.operations().requireNoGuest(List.of(now));
              LayerRow layer =
                  dependencies.context().read(tx -> Layers.require(tx, target.layer()));
              dependencies.revert().revert(now, layer, null);
              dependencies.reaper().collect(now.poolDir(), now.disk().family(), false);
              return true;
            });
  }

  /// @throws RefusedException if the replica is in use or has local changes
  void requireUnchanged() throws IOException {
    if (hasLocalChanges(found)) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "replica '" + found.address() + "' has local changes",
          "Rename it on the receiver.");
    }
  }

  private boolean hasLocalChanges(ResolvedDisk now) throws IOException {
    SnapshotRow current = current(now);
    return current == null || !DiskChanges.equalsSnapshot(dependencies.context(), now, current);
  }

  /// The nearest received snapshot in the replica's chain.
  private @Nullable SnapshotRow current(ResolvedDisk now) throws IOException {
    Context context = dependencies.context();
    LayerRow active = Layers.active(context, now.disk());
    for (LayerRow layer : context.read(tx -> Layers.chain(tx, active))) {
      SnapshotRow snapshot = context.read(tx -> tx.snapshotOfLayer(layer.id())).orElse(null);
      if (snapshot != null && CopyOfSnapshot.origin(context, now.poolDir(), snapshot) != null) {
        return snapshot;
      }
    }
    return null;
  }
}
