// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.snapshot;

import io.varve.engine.DiskAddress;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.lifecycle.ReplicationRow;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.snapshot.storage.LabelSnapshot;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.model.SnapshotKind;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Holds the base of every replica on the sender. A snapshot has one hold, which the replicas that
/// are based on it share; their [ReplicationRow]s record which ones need it.
public final class ReplicaHolds {
  private static final String HOLDER = Holds.REPLICA;
  private static final int MAX_HOLDER = 255;

  private final Context context;
  private final OperationRunner operations;
  private final LabelSnapshot label;

  public ReplicaHolds(Context context, OperationRunner operations, LabelSnapshot label) {
    this.context = context;
    this.operations = operations;
    this.label = label;
  }

  /// Holds the bases of this disk's replicas, and releases those that no replica needs.
  public void update(DiskAddress disk) {
    operations.onSnapshots(
        disk,
        found -> {
          List<ReplicationRow> records = records(found);
          // A promotion moves snapshots to another disk of the family.
          List<SnapshotRow> rows = context.read(tx -> tx.snapshotsOfFamily(found.disk().family()));
          List<SnapshotRow> unneeded = new ArrayList<>();
          for (SnapshotRow row : rows) {
            String wanted = holder(records, row);
            HoldRow hold = context.read(tx -> tx.hold(row.id())).orElse(null);
            boolean ours = hold != null && hold.holder().startsWith(HOLDER);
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
        });
  }

  /// Releases a snapshot, under the family's lock. If a user held it and a replica is based on it,
  /// the replica takes over the hold.
  public void release(Resolver.Found found, SnapshotRow row) throws IOException {
    String holder = context.read(tx -> tx.hold(row.id())).map(HoldRow::holder).orElse("");
    boolean byUser = !holder.isEmpty() && !holder.startsWith(HOLDER);
    label(found, row, byUser ? holder(records(found), row) : null);
  }

  private List<ReplicationRow> records(Resolver.Found found) {
    return context.read(tx -> ReplicationRow.ofPool(tx, found.site().row().id()));
  }

  /// Null if no replica needs the snapshot, or if it is a compute snapshot, which has no hold.
  private static @Nullable String holder(List<ReplicationRow> records, SnapshotRow row) {
    List<String> destinations =
        records.stream()
            .filter(replica -> row.id().equals(replica.base()))
            .map(ReplicationRow::destination)
            .toList();
    if (destinations.isEmpty() || row.kind() != SnapshotKind.STORAGE) {
      return null;
    }
    String holder = HOLDER + String.join(", ", destinations);
    return holder.substring(0, Math.min(holder.length(), MAX_HOLDER));
  }

  private void label(Resolver.Found found, SnapshotRow row, @Nullable String holder)
      throws IOException {
    String reason = holder == null ? "" : "it is the base of the next replication";
    label.hold(found.site(), found.disk().family(), row, holder, reason);
  }
}
