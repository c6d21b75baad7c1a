// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.lifecycle;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.internal.store.row.RowType;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// A pool's record of clock anomalies.
///
/// @param trashDoubtedSince when an undelete period was first found to have ended suspiciously long
///   ago; null if none has
public record ClockRow(ClockJumps upkeep, @Nullable Instant trashDoubtedSince) {
  private static final String KEY = "pool";

  private static final RowType<ClockRow> ROWS =
      RowType.of(
          "clock",
          _ -> KEY,
          (row, out) ->
              out.number(StoredValues.millis(row.upkeep.last()))
                  .texts(row.upkeep.jumps().stream().map(ClockRow::encode).toList())
                  .number(StoredValues.millis(row.trashDoubtedSince)),
          in ->
              new ClockRow(
                  new ClockJumps(
                      StoredValues.time(in.numberOrNull()),
                      in.texts().stream().map(ClockRow::jump).toList()),
                  StoredValues.time(in.numberOrNull())));

  public static ClockRow of(CatalogTx tx, UUID pool) {
    return ROWS.in(tx, pool).get(KEY).orElse(new ClockRow(new ClockJumps(null, List.of()), null));
  }

  public ClockRow withUpkeep(ClockJumps clock) {
    return new ClockRow(clock, trashDoubtedSince);
  }

  public ClockRow withTrashDoubtedSince(@Nullable Instant time) {
    return new ClockRow(upkeep, time);
  }

  public void store(CatalogTx tx, UUID pool) {
    ROWS.in(tx, pool).put(this);
  }

  private static String encode(ClockJumps.Jump jump) {
    return jump.from().toEpochMilli()
        + " "
        + jump.to().toEpochMilli()
        + " "
        + jump.waited().toMillis();
  }

  private static ClockJumps.Jump jump(String text) {
    long[] millis = Arrays.stream(text.split(" ", -1)).mapToLong(Long::parseLong).toArray();
    if (millis.length < 3) {
      throw new IllegalArgumentException("a clock jump needs three numbers");
    }
    return new ClockJumps.Jump(
        Instant.ofEpochMilli(millis[0]),
        Instant.ofEpochMilli(millis[1]),
        Duration.ofMillis(millis[2]));
  }
}
