// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.attach;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.serve.DiskSettings;
import java.util.Map;
import java.util.UUID;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/// The [DiskSettings] of a disk. A disk with the defaults has no row.
public record DiskSettingsRow(UUID disk, DiskSettings settings) {
  private static final RowType<DiskSettingsRow> ROWS =
      RowType.<DiskSettingsRow>of(
              "disk-settings",
              DiskSettingsRow::disk,
              (row, out) ->
                  out.id(row.disk)
                      .number(row.settings.iops())
                      .number(row.settings.bytesPerSecond()),
              in -> new DiskSettingsRow(in.id(), new DiskSettings(in.number(), in.number())))
          .ownedBy(DiskSettingsRow::disk);

  /// By disk.
  public static Map<UUID, DiskSettings> all(Context context, UUID pool) {
    return context.read(tx -> ROWS.in(tx, pool).list()).stream()
        .collect(Collectors.toMap(DiskSettingsRow::disk, DiskSettingsRow::settings));
  }

  public static DiskSettings of(Context context, UUID pool, UUID disk) {
    return context.read(tx -> get(ROWS.in(tx, pool), disk));
  }

  private static DiskSettings get(RowTable<DiskSettingsRow> rows, UUID disk) {
    return rows.get(disk).map(DiskSettingsRow::settings).orElse(DiskSettings.DEFAULT);
  }

  public static void change(
      Context context, UUID pool, UUID disk, UnaryOperator<DiskSettings> change) {
    context.write(tx -> {
      Layers.requireDisk(tx, disk);
      RowTable<DiskSettingsRow> rows = ROWS.in(tx, pool);
      DiskSettings changed = change.apply(get(rows, disk));
      if (changed.equals(DiskSettings.DEFAULT)) {
        rows.delete(disk);
      } else {
        rows.put(new DiskSettingsRow(disk, changed));
      }
    });
  }
}
