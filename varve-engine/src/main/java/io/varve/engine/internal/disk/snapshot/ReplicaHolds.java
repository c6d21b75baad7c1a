// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.BusyException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.disk.snapshot.storage.LabelSnapshot;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.RestoreHoldRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.text.Names;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Holds the base of every replica on the sender, and of every live restore on the receiver. A
/// snapshot has one hold, which they share; [ReplicationRow]s and [RestoreHoldRow]s record which of
/// them need it.
public record ReplicaHolds(Context context, OperationRunner operations, LabelSnapshot label) {
  /// Bounds what a peer can add to the metadata log.
  private static final int MAX_RESTORES = 64;

  private static final int MAX_HOLDER = 255;

  /// Holds the bases of this disk's replicas, and releases those that nothing needs.
  public void update(DiskAddress disk) {
    operations.onSnapshots(disk, this::update);
  }

  private boolean update(ResolvedDisk found) throws IOException {
    List<ReplicationRow> records = records(found);
    List<RestoreHoldRow> restores = restores(found);
    // A promotion moves snapshots to another disk of the family.
    List<SnapshotRow> rows = context.read(tx -> tx.snapshotsOfFamily(found.disk().family()));
    List<SnapshotRow> unneeded = new ArrayList<>();
    for (SnapshotRow row : rows) {
      String wanted = holder(records, restores, row);
      HoldRow hold = context.read(tx -> tx.hold(row.id())).orElse(null);
      boolean ours = hold != null && isAutomatic(hold.holder());
      if (wanted == null) {
        if (ours) {
          unneeded.add(row);
        }
      } else if (hold == null
          ? row.disk().equals(found.disk().id())
          : ours && !hold.holder().equals(wanted)) {
        label(found, row, wanted);
      }
    }
    for (SnapshotRow row : unneeded) {
      label(found, row, null);
    }
    return true;
  }

  /// Like [#update], but only warns if a merge has locked a layer. The transfer is complete, and
  /// retention keeps a recorded base without a hold.
  public void afterTransfer(DiskAddress disk) {
    try {
      update(disk);
    } catch (BusyException e) {
      context.warn("the holds of %s are updated by its next transfer".formatted(disk), e);
    }
  }

  /// Holds a snapshot of this disk for a live restore.
  public void hold(DiskAddress disk, RestoreHoldRow hold) {
    Names.checkText("description", hold.description());
    operations.onSnapshots(
        disk,
        found -> {
          UUID pool = found.disk().pool();
          context.write(tx -> {
            if (tx.snapshots(found.disk().id()).stream()
                .noneMatch(row -> row.id().equals(hold.snapshot()))) {
              throw new NotFoundException(
                  ProblemCode.SNAPSHOT_NOT_FOUND,
                  "the snapshot was deleted from the replica " + found.address(),
                  "Restore another one.");
            }
            if (RestoreHoldRow.of(tx, pool, hold.snapshot()).size() >= MAX_RESTORES) {
              throw new RefusedException(
                  ProblemCode.HELD, MAX_RESTORES + " restores hold the snapshot already", "");
            }
            RestoreHoldRow.ROWS.in(tx, pool).put(hold);
          });
          return update(found);
        });
  }

  /// True if a replica holds a snapshot in this disk's family.
  public boolean holdsAny(ResolvedDisk disk) {
    return context.read(tx ->
        tx.snapshotsOfFamily(disk.disk().family()).stream()
            .flatMap(row -> tx.hold(row.id()).stream())
            .anyMatch(hold -> hold.holder().startsWith(Holds.REPLICA)));
  }

  /// Ends the hold of a live restore on a snapshot of this disk.
  public void release(DiskAddress disk, RestoreHoldRow hold) {
    operations.onSnapshots(
        disk,
        found -> {
          context.write(tx -> RestoreHoldRow.ROWS.in(tx, found.disk().pool()).delete(hold.key()));
          return update(found);
        });
  }

  /// Releases a snapshot from the holder that its hold names, under the family's lock. A replica or
  /// a live restore that needs it takes over the hold.
  public void release(ResolvedDisk found, SnapshotRow row) throws IOException {
    String holder = context.read(tx -> tx.hold(row.id())).map(HoldRow::holder).orElse("");
    if (holder.startsWith(Holds.RESTORE)) {
      UUID pool = found.disk().pool();
      context.write(tx ->
          RestoreHoldRow.of(tx, pool, row.id())
              .forEach(each -> RestoreHoldRow.ROWS.in(tx, pool).delete(each.key())));
    }
    boolean keepReplicas = !holder.isEmpty() && !holder.startsWith(Holds.REPLICA);
    label(found, row, holder(keepReplicas ? records(found) : List.of(), restores(found), row));
  }

  private static boolean isAutomatic(String holder) {
    return holder.startsWith(Holds.REPLICA) || holder.startsWith(Holds.RESTORE);
  }

  private List<ReplicationRow> records(ResolvedDisk found) {
    return context.read(tx -> ReplicationRow.ofPool(tx, found.poolDir().row().id()));
  }

  private List<RestoreHoldRow> restores(ResolvedDisk found) {
    return context.read(tx -> RestoreHoldRow.ROWS.in(tx, found.disk().pool()).list());
  }

  /// Null if nothing needs the snapshot, or if it is a compute snapshot, which has no hold.
  private static @Nullable String holder(
      List<ReplicationRow> records, List<RestoreHoldRow> restores, SnapshotRow row) {
    List<String> destinations =
        records.stream()
            .filter(replica -> row.id().equals(replica.base()))
            .map(ReplicationRow::destination)
            .toList();
    List<String> readers =
        restores.stream()
            .filter(restore -> row.id().equals(restore.snapshot()))
            .map(RestoreHoldRow::description)
            .toList();
    if ((destinations.isEmpty() && readers.isEmpty()) || row.kind() != SnapshotKind.STORAGE) {
      return null;
    }
    String holder =
        readers.isEmpty()
            ? Holds.REPLICA + String.join(", ", destinations)
            : Holds.RESTORE + String.join(", ", readers);
    return holder.substring(0, Math.min(holder.length(), MAX_HOLDER));
  }

  private void label(ResolvedDisk found, SnapshotRow row, @Nullable String holder)
      throws IOException {
    String reason =
        holder == null
            ? ""
            : holder.startsWith(Holds.RESTORE)
                ? "the restored guest's writes are based on it"
                : "it is the base of the next replication";
    label.hold(found.poolDir(), found.disk().family(), row, holder, reason);
  }
}
