// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.upgrade;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.IntentRow;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.lifecycle.ClockJumps;
import io.varve.engine.internal.store.lifecycle.ClockRow;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.ReplicaRow;
import io.varve.engine.internal.store.lifecycle.ReplicationRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRow;
import io.varve.engine.internal.store.lifecycle.ScheduleRunRow;
import io.varve.engine.internal.store.lifecycle.SourceId;
import io.varve.engine.internal.store.lifecycle.StoredValues;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// Turns the lines of a pool's [UpkeepFile] into rows, in one transaction. Repeating it gives the
/// same rows.
final class UpkeepRows {
  private static final List<String> RULE =
      List.of("keep", "every", "stop", "quiesce", "freeze-timeout");

  private final CatalogTx tx;
  private final UUID pool;
  private final List<UpkeepFile.Line> unknown = new ArrayList<>();
  private final List<ClockJumps.Jump> jumps = new ArrayList<>();
  private @Nullable Instant lastRun;
  private @Nullable Instant trashDoubtedSince;

  private UpkeepRows(CatalogTx tx, UUID pool) {
    this.tx = tx;
    this.pool = pool;
  }

  /// Returns the lines that it does not understand.
  static List<UpkeepFile.Line> convert(CatalogTx tx, UUID pool, List<UpkeepFile.Line> lines) {
    UpkeepRows rows = new UpkeepRows(tx, pool);
    lines.forEach(rows::add);
    lines.stream().filter(line -> line.kind().equals("making")).forEach(rows::interrupted);
    if (rows.lastRun != null || rows.trashDoubtedSince != null) {
      new ClockRow(new ClockJumps(rows.lastRun, rows.jumps), rows.trashDoubtedSince)
          .store(tx, pool);
    }
    return rows.unknown;
  }

  /// The [io.varve.engine.internal.store.lifecycle.ScheduleRule] of a `schedule` line.
  static String rule(UpkeepFile.Line line) {
    return RULE.stream()
        .filter(line.values()::containsKey)
        .map(key -> key + "=" + line.text(key).replace(" ", ""))
        .collect(Collectors.joining(" "));
  }

  private void add(UpkeepFile.Line line) {
    try {
      switch (line.kind()) {
        case "schedule" ->
            ScheduleRow.ROWS
                .in(tx, pool)
                .put(
                    new ScheduleRow(
                        line.id().equals("pool") ? pool : UUID.fromString(line.id()), rule(line)));
        case "seen" -> ran(UUID.fromString(line.id()), line.time("at"));
        case "snapshot" -> remark(line);
        case "copy" -> replication(line);
        case "replica" -> replica(line);
        case "clock" -> clock(line);
        case "jump" -> jump(line, Duration.ofSeconds(Integer.parseInt(line.text("waited"))));
        case "making" -> UUID.fromString(line.id());
        default -> unknown.add(line);
      }
    } catch (IllegalArgumentException _) {
      unknown.add(line);
    }
  }

  private void ran(UUID disk, @Nullable Instant time) {
    if (time != null) {
      ScheduleRunRow.ROWS.in(tx, pool).put(new ScheduleRunRow(disk, time));
    }
  }

  private void remark(UpkeepFile.Line line) {
    RemarkRow.Mark mark = RemarkRow.Mark.NONE;
    if (line.flag("scheduled")) {
      mark = scheduled(line);
    } else if (line.flag("copy")) {
      mark = new RemarkRow.Mark(RemarkRow.Origin.REPLICATION, line.text("name"), null, 0, "");
    }
    new RemarkRow(
            UUID.fromString(line.id()),
            UUID.fromString(line.text("disk")),
            line.text("text"),
            line.values().get("expires"),
            mark)
        .store(tx, pool);
  }

  /// The lines are in the order in which the snapshots were taken.
  private RemarkRow.Mark scheduled(UpkeepFile.Line line) {
    return new RemarkRow.Mark(
        RemarkRow.Origin.SCHEDULE,
        line.text("name"),
        line.time("at"),
        RemarkRow.nextSequence(tx, pool),
        line.text("vm"));
  }

  /// A `making` line names the snapshot that a killed upkeep was taking. That snapshot either
  /// exists, or is still in the journal and gets its row when the operation is recovered.
  private void interrupted(UpkeepFile.Line line) {
    UUID disk = StoredValues.uuid(line.id());
    Instant run = line.time("at");
    if (disk == null || run == null) {
      return;
    }

    String name = line.text("name");
    PendingRemark remark = PendingRemark.scheduled(run, line.text("vm"), List.of(disk));
    tx.snapshot(disk, name)
        .filter(row -> row.createdMillis() >= run.toEpochMilli())
        .ifPresent(row -> {
          RemarkRow.ROWS
              .in(tx, pool)
              .get(row.id())
              .orElse(RemarkRow.empty(row.id(), disk))
              .withMark(scheduled(line))
              .store(tx, pool);
          ran(disk, run);
        });
    for (IntentRow intent : tx.intents(pool)) {
      Args args = Args.decode(intent.args());
      if (line.id().equals(args.textOrNull("disk")) && name.equals(args.textOrNull("name"))) {
        tx.deleteIntent(intent.id());
        tx.insert(intent.withArgs(args.with(PendingRemark.FIELD, remark.encode()).encode()));
      }
    }
  }

  private void replication(UpkeepFile.Line line) {
    List<UUID> others =
        Arrays.stream(line.text("others").split(",", -1))
            .filter(id -> !id.isEmpty())
            .map(UUID::fromString)
            .toList();
    ReplicationRow.ROWS
        .in(tx, pool)
        .put(
            new ReplicationRow(
                UUID.fromString(line.text("disk")),
                line.text("to"),
                false,
                line.text("name"),
                new ReplicationRow.Position(
                    line.uuid("base"), line.flag("pending"), others, line.time("last")),
                line.text("problem"),
                false,
                "",
                null));
  }

  private void replica(UpkeepFile.Line line) {
    String source = line.text("source");
    ReplicaRow.ROWS
        .in(tx, pool)
        .put(
            ReplicaRow.empty(UUID.fromString(line.id()))
                .withSource(source.isEmpty() ? null : SourceId.parse(source))
                .withBase(line.uuid("base")));
  }

  private void clock(UpkeepFile.Line line) {
    if (line.id().equals("graces")) {
      trashDoubtedSince = line.time("since");
      return;
    }

    lastRun = line.time("last");
    // The first release with schedules recorded only the last jump, on this line.
    Instant to = line.time("to");
    if (lastRun != null && to != null) {
      jump(line, Duration.ofMillis(lastRun.toEpochMilli() - to.toEpochMilli()));
    }
  }

  private void jump(UpkeepFile.Line line, Duration waited) {
    Instant from = line.time("from");
    Instant to = line.time("to");
    if (from != null && to != null) {
      jumps.add(new ClockJumps.Jump(from, to, waited));
    }
  }
}
