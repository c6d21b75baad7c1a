// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.replication;

import io.varve.engine.DiskAddress;
import io.varve.engine.Names;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.EngineComponents;
import io.varve.engine.internal.diff.CopyOfSnapshot;
import io.varve.engine.internal.lifecycle.ReplicaRow;
import io.varve.engine.internal.lifecycle.SourceId;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.tree.Beneath;
import io.varve.engine.internal.tree.DiskChanges;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A disk on the receiver that a sender may update.
///
/// A disk is a replica if it has a [ReplicaRow], or a received snapshot of its own, as replicas of
/// older versions and disks seeded with `disk apply` do. A sender sees only received snapshots, by
/// their ids at the source.
final class Replica {

  private final EngineComponents parts;
  private final Resolver.Found found;
  private final @Nullable SourceId recorded;
  private final SequencedMap<UUID, SnapshotRow> received;

  private Replica(
      EngineComponents parts,
      Resolver.Found found,
      @Nullable SourceId recorded,
      SequencedMap<UUID, SnapshotRow> received) {
    this.parts = parts;
    this.found = found;
    this.recorded = recorded;
    this.received = received;
  }

  /// @param sender null for an older sender, which does not identify itself
  /// @return null if there is no such disk
  /// @throws RefusedException if the disk is not a replica of this sender
  static @Nullable Replica find(
      EngineComponents parts, DiskAddress address, @Nullable SourceId sender) {
    try {
      return parts.verbs().opening(address, found -> read(parts, found, sender));
    } catch (NotFoundException e) {
      if (e.code() == ProblemCode.DISK_NOT_FOUND) {
        return null;
      }
      throw e;
    }
  }

  /// As [#find], for a disk that must exist.
  static Replica require(EngineComponents parts, DiskAddress address, @Nullable SourceId sender) {
    return parts.verbs().opening(address, found -> read(parts, found, sender));
  }

  private static Replica read(
      EngineComponents parts, Resolver.Found found, @Nullable SourceId sender) throws IOException {
    Context context = parts.context();
    UUID id = found.disk().id();
    List<SnapshotRow> rows =
        new ArrayList<>(context.read(tx -> Beneath.of(tx, found.disk())).reversed());
    rows.addAll(context.read(tx -> tx.snapshots(id)));
    SequencedMap<UUID, SnapshotRow> received = new LinkedHashMap<>();
    for (SnapshotRow row : rows) {
      UUID origin = CopyOfSnapshot.origin(context, found.site(), row);
      if (origin != null) {
        received.putLast(origin, row);
      }
    }
    ReplicaRow stored = context.read(tx -> ReplicaRow.of(tx, found.disk())).orElse(null);
    if (stored == null && received.values().stream().noneMatch(row -> row.disk().equals(id))) {
      throw foreign(found, "is not a replica");
    }
    SourceId recorded = stored == null ? null : stored.source();
    if (recorded != null && sender != null && !recorded.isSameSender(sender)) {
      throw foreign(found, "is the replica of a disk in another pool");
    }
    return new Replica(parts, found, recorded, received);
  }

  private static RefusedException foreign(Resolver.Found found, String what) {
    return new RefusedException(
        ProblemCode.DISK_EXISTS,
        "disk '" + found.address() + "' " + what,
        "Rename that disk on the receiver, or send to another name (POOL/NAME).");
  }

  /// The received snapshots of the replica and of the disks that it is a fast clone of, by their
  /// ids at the source, oldest first.
  SequencedMap<UUID, SnapshotRow> received() {
    return received;
  }

  @Nullable SourceId source() {
    return recorded;
  }

  /// @throws RefusedException if the replica did not receive that snapshot
  SnapshotRow snapshot(UUID origin) {
    SnapshotRow row = received.get(origin);
    if (row == null) {
      throw notReceived(origin);
    }
    return row;
  }

  DiskAddress addressOf(SnapshotRow row) {
    String disk = parts.context().read(tx -> Layers.requireDisk(tx, row.disk())).name();
    return new DiskAddress(found.site().row().name(), disk, row.name());
  }

  private RefusedException notReceived(UUID origin) {
    return new RefusedException(
        ProblemCode.NOT_THE_BASE,
        "replica '" + found.address() + "' has not received snapshot " + origin,
        "Send again.");
  }

  /// The snapshot on which a whole disk is stored as a new branch. A sender may add one only if the
  /// replica is recorded as its own.
  SnapshotRow branchPoint(@Nullable SourceId sender) {
    if (sender == null || recorded == null || received.isEmpty()) {
      throw foreign(found, "exists and has no snapshot in common with the source");
    }
    return received.lastEntry().getValue();
  }

  /// A free snapshot name: the wanted one, or that with a number.
  String freeName(String wanted) {
    String name = wanted;
    for (int i = 2; isTaken(name); i++) {
      name = Names.withSuffix(wanted, "-" + i);
    }
    return name;
  }

  private boolean isTaken(String name) {
    return parts.context().read(tx -> tx.snapshot(found.disk().id(), name)).isPresent();
  }

  /// Moves the replica to a received snapshot, on whichever branch that is.
  ///
  /// @return false if the replica has local changes; it stays as it is then
  boolean moveTo(SnapshotRow target, @Nullable SourceId sender) throws IOException {
    parts.context().write(tx -> ReplicaRow.update(tx, found.disk(), sender, target.id()));
    return parts
        .verbs()
        .onDisk(
            DiskAddress.parseDisk(found.address()),
            now -> {
              if (!now.disk().id().equals(found.disk().id())) {
                throw foreign(now, "is not a replica");
              }
              if (DiskChanges.equalsSnapshot(parts.context(), now, target)
                  && target.equals(current(now))) {
                return true;
              }
              if (hasLocalChanges(now)) {
                return false;
              }
              parts.verbs().requireNoGuest(List.of(now));
              LayerRow layer = parts.context().read(tx -> Layers.require(tx, target.layer()));
              parts.revert().revert(now, layer, null);
              parts.reaper().collect(now.site(), now.disk().family(), false);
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

  private boolean hasLocalChanges(Resolver.Found now) throws IOException {
    SnapshotRow current = current(now);
    return current == null || !DiskChanges.equalsSnapshot(parts.context(), now, current);
  }

  /// The nearest received snapshot in the replica's chain.
  private @Nullable SnapshotRow current(Resolver.Found now) throws IOException {
    Context context = parts.context();
    LayerRow active = Layers.active(context, now.disk());
    for (LayerRow layer : context.read(tx -> Layers.chain(tx, active))) {
      SnapshotRow row = context.read(tx -> tx.snapshotOfLayer(layer.id())).orElse(null);
      if (row != null && CopyOfSnapshot.origin(context, now.site(), row) != null) {
        return row;
      }
    }
    return null;
  }
}
