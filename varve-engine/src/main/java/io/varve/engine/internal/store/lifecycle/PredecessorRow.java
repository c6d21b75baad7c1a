// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowType;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// The disks whose backups a disk continues: the record of an image before its adoption, the disk
/// before its release, or those of a lost home.
///
/// @param ids newest first
public record PredecessorRow(UUID disk, List<UUID> ids) {
  private static final int MAX_IDS = 16;
  private static final RowType<PredecessorRow> ROWS =
      RowType.<PredecessorRow>of(
              "predecessors",
              PredecessorRow::disk,
              (row, out) -> out.id(row.disk).texts(row.ids.stream().map(UUID::toString).toList()),
              in -> new PredecessorRow(in.id(), in.texts().stream().map(UUID::fromString).toList()))
          .ownedBy(PredecessorRow::disk);

  public static List<UUID> of(Context context, DiskRow disk) {
    return context.read(tx -> of(tx, disk));
  }

  private static List<UUID> of(CatalogTx tx, DiskRow disk) {
    return ROWS.in(tx, disk.pool()).get(disk.id()).map(PredecessorRow::ids).orElse(List.of());
  }

  /// True if the ID is that of the disk or of one of its predecessors.
  public static boolean continues(Context context, DiskRow disk, @Nullable UUID id) {
    return id != null && (disk.id().equals(id) || of(context, disk).contains(id));
  }

  /// Idempotent.
  public static void add(Context context, DiskRow disk, List<UUID> added) {
    context.write(tx -> {
      List<UUID> ids =
          Stream.concat(added.stream(), of(tx, disk).stream()).distinct().limit(MAX_IDS).toList();
      ROWS.in(tx, disk.pool()).put(new PredecessorRow(disk.id(), ids));
    });
  }
}
