// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication.source;

import io.varve.engine.internal.store.lifecycle.RetainedRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.row.RowTable;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.Keep;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.SnapshotView;
import java.text.ParsePosition;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.format.DateTimeFormatter;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Consumer;

/// Compares what a destination lists with a disk's [RetainedRow]s. A sender cannot read the
/// retention of a backup host, so it notices a shorter one by its effect.
///
/// @param recorded the rows before the listing, because a concurrent transfer may add to both
public record RetainedHistory(
    Context context, ResolvedDisk disk, String to, List<RetainedRow> recorded) {
  private static final DateTimeFormatter NAME =
      DateTimeFormatter.ofPattern("'auto-'yyyy-MM-dd-HHmm");

  public static RetainedHistory read(Context context, ResolvedDisk disk, String to) {
    return new RetainedHistory(
        context,
        disk,
        to,
        context.read(tx -> RetainedRow.of(tx, disk.disk())).stream()
            .filter(row -> row.destination().equals(to))
            .toList());
  }

  /// Updates the rows.
  ///
  /// @param rule what the VM relies on; [Keep#NONE] unless it offloads
  /// @param listed the names of the destination's snapshots, by their ids
  /// @param local the disk's own snapshots, by the same ids
  /// @param lost receives the names of the retained snapshots that no destination has any more, if
  ///   there are any, before their rows are deleted
  public void update(
      Keep rule,
      Map<UUID, String> listed,
      Map<UUID, SnapshotView> local,
      Consumer<List<String>> lost) {
    ReplicationState replication = new ReplicationState(context);
    Map<UUID, RetainedRow> known = new HashMap<>();
    Set<RetainedRow> retained = new HashSet<>();
    if (!rule.isNone() && replication.isFollowed(disk, to)) {
      recorded.forEach(row -> known.put(row.snapshot(), row));
      local.forEach((id, view) -> {
        if (listed.containsKey(id)
            && !known.containsKey(id)
            && Schedule.isSnapshotName(view.name())
            && replication.isScheduled(disk, view)) {
          known.put(id, row(id, view.name(), replication.taken(disk, view)));
        }
      });
      retained.addAll(known.values());
      // The destination's rule also counts the snapshots that have no row.
      listed.forEach(
          (id, name) -> timeOf(name).ifPresent(time -> known.putIfAbsent(id, row(id, name, time))));
      rule.past(
              List.copyOf(known.values()), RetainedRow::taken, Instant.MAX, context.config().zone())
          .forEach(retained::remove);
    }

    List<String> missing =
        retained.stream()
            // The destination expires a snapshot that a wrong clock has dated in the future.
            .filter(row -> row.taken().toEpochMilli() <= context.now())
            .filter(row -> !listed.containsKey(row.snapshot()) && !isKeptElsewhere(row))
            .map(RetainedRow::name)
            .sorted()
            .toList();
    if (!missing.isEmpty()) {
      lost.accept(missing);
    }
    retained.removeIf(row -> !listed.containsKey(row.snapshot()));
    if (!retained.equals(Set.copyOf(recorded))) {
      context.write(tx -> {
        RowTable<RetainedRow> table = RetainedRow.ROWS.in(tx, disk.disk().pool());
        recorded.stream()
            .filter(row -> !retained.contains(row))
            .forEach(row -> table.delete(row.key()));
        retained.forEach(table::put);
      });
    }
  }

  private RetainedRow row(UUID snapshot, String name, Instant taken) {
    return new RetainedRow(disk.disk().id(), to, snapshot, name, taken);
  }

  /// Empty unless a schedule can have given that name. A listing has no times.
  private Optional<Instant> timeOf(String name) {
    return Optional.of(name)
        .filter(Schedule::isSnapshotName)
        .map(text ->
            (LocalDateTime)
                NAME.toFormat(LocalDateTime::from).parseObject(text, new ParsePosition(0)))
        .map(time -> time.atZone(context.config().zone()).toInstant());
  }

  private boolean isKeptElsewhere(RetainedRow missing) {
    return context.read(tx -> RetainedRow.of(tx, disk.disk())).stream()
        .filter(row -> row.name().equals(missing.name()) && !row.destination().equals(to))
        .anyMatch(row -> new ReplicationState(context).isFollowed(disk, row.destination()));
  }
}
