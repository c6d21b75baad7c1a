// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.row.RowType;
import java.util.Optional;
import java.util.UUID;

/// The generation of a source disk. A disk without a row is of generation 0.
///
/// @param number a restore makes it higher than that of the replica that it read
/// @param copy the disk was restored under another name, and does not succeed its original
public record GenerationRow(UUID disk, long number, boolean copy) {
  private static final RowType<GenerationRow> ROWS =
      RowType.<GenerationRow>of(
              "generation",
              GenerationRow::disk,
              (row, out) -> out.id(row.disk).number(row.number).flag(row.copy),
              in -> new GenerationRow(in.id(), in.number(), in.flag()))
          .ownedBy(GenerationRow::disk);

  public static Optional<GenerationRow> of(Context context, DiskRow disk) {
    return context.read(tx -> ROWS.in(tx, disk.pool()).get(disk.id()));
  }

  public static long number(Context context, DiskRow disk) {
    return of(context, disk).map(GenerationRow::number).orElse(0L);
  }

  public static boolean isCopy(Context context, DiskRow disk) {
    return of(context, disk).filter(GenerationRow::copy).isPresent();
  }

  /// Never lowers the number.
  public static void raise(Context context, DiskRow disk, long number, boolean copy) {
    context.write(tx -> {
      RowTable<GenerationRow> rows = ROWS.in(tx, disk.pool());
      long before = rows.get(disk.id()).map(GenerationRow::number).orElse(0L);
      rows.put(new GenerationRow(disk.id(), Math.max(before, number), copy));
    });
  }
}
