// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.diff;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.disk.integrity.OriginRow;
import io.varve.engine.internal.store.journal.FileStamps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Beneath;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SequencedMap;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Finds a disk's snapshot that matches a sender's snapshot, by its own ID or by the origin in its
/// header.
public final class CopyOfSnapshot {
  private final Context context;
  private final ResolvedDisk found;

  CopyOfSnapshot(Context context, ResolvedDisk found) {
    this.context = context;
    this.found = found;
  }

  /// @param id the sender's snapshot ID
  /// @return null if there is none
  @Nullable SnapshotRow find(UUID id) throws IOException {
    List<SnapshotRow> rows =
        context.read(tx -> tx.snapshots(found.disk().id())).stream()
            .filter(row -> row.kind() == SnapshotKind.STORAGE)
            .toList()
            .reversed();
    return find(id, rows);
  }

  /// Like [#find], among other disks' snapshots in a fast clone's backing chain.
  @Nullable SnapshotRow findBeneath(UUID id) throws IOException {
    return find(id, context.read(tx -> Beneath.of(tx, found.disk())));
  }

  private @Nullable SnapshotRow find(UUID id, List<SnapshotRow> rows) throws IOException {
    for (SnapshotRow row : rows) {
      if (row.id().equals(id)) {
        return row;
      }
    }
    // Newest first, because that is usually the base.
    for (SnapshotRow row : rows) {
      if (id.equals(origin(context, found.poolDir(), row))) {
        return row;
      }
    }
    return null;
  }

  /// The [#origin] of each of these snapshots that has one, in their order. It opens no received
  /// layer that is unchanged since it was last verified.
  public static SequencedMap<SnapshotRow, UUID> origins(
      Context context, PoolDirectory poolDir, List<SnapshotRow> rows) throws IOException {
    FileStamps stamps = new FileStamps(context, poolDir);
    Map<UUID, FileStamps.Stamp> verified =
        stamps.recorded(rows.stream().map(SnapshotRow::layer).toList());
    List<Optional<UUID>> recorded =
        context.read(tx ->
            rows.stream().map(row -> OriginRow.ofIntact(tx, poolDir.row().id(), row)).toList());
    SequencedMap<SnapshotRow, UUID> origins = new LinkedHashMap<>();
    for (int i = 0; i < rows.size(); i++) {
      SnapshotRow row = rows.get(i);
      UUID origin = recorded.get(i).orElse(null);
      FileStamps.Stamp stamp = verified.get(row.layer());
      if (origin == null || stamp == null || !stamp.equals(stamps.actual(row.layer()))) {
        origin = origin(context, poolDir, row);
      }
      if (origin != null) {
        origins.put(row, origin);
      }
    }
    return origins;
  }

  /// The id at the source of a received storage snapshot; null for any other snapshot.
  public static @Nullable UUID origin(Context context, PoolDirectory poolDir, SnapshotRow row)
      throws IOException {
    LayerRow layer = context.read(tx -> tx.layer(row.layer())).orElse(null);
    if (layer == null || row.kind() != SnapshotKind.STORAGE) {
      return null;
    }
    return LayerFiles.identity(poolDir.file(layer)).map(VarveIdentity::origin).orElse(null);
  }
}
