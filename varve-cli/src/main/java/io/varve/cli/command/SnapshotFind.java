// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.snapshot.FindSnapshots;
import io.varve.api.snapshot.SnapshotMatch;
import io.varve.api.snapshot.SnapshotMatchList;
import io.varve.api.snapshot.SnapshotOperations;
import io.varve.api.snapshot.SnapshotOrder;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.text.Count;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve snapshot find`: one list over all disks and VMs.
@Command(
    name = "find",
    description = {
      "Lists the snapshots of all disks and VMs in one table, oldest first. Use it to find",
      "forgotten snapshots. EXCLUSIVE is data that nothing else reads. Narrow the list with",
      "pools, disks, VMs, or a pattern such as 'main/*@before-*'.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve snapshot find --older-than 30d --by-hand",
      "  varve snapshot find --by space",
      "  varve snapshot delete main --older-than 30d --dry-run",
    })
final class SnapshotFind extends Action {
  @Parameters(arity = "0..*", paramLabel = "POOL|DISK|VM")
  List<String> what = List.of();

  @Option(
      names = "--older-than",
      paramLabel = "TIME",
      description = "taken before: 30d, 6mo, 2026-11-30, 'yesterday 18:00'")
  @Nullable String olderThan;

  @Option(names = "--by", paramLabel = "ORDER", description = "age (default), space or name")
  SnapshotOrder by = SnapshotOrder.AGE;

  @Option(names = "--by-hand", description = "omit scheduled snapshots")
  boolean byHand;

  static String age(Duration age) {
    if (age.toMinutes() < 60) {
      return Math.max(0, age.toMinutes()) + "min";
    }
    return age.toHours() < 48 ? age.toHours() + "h" : age.toDays() + "d";
  }

  @Override
  void run(Session session) {
    SnapshotMatchList list =
        session.call(
            SnapshotOperations.FIND,
            new FindSnapshots(null, what, Times.past(session, olderThan), by, byHand, null, null));
    Times.noteOlderThan(session, list.takenBefore());
    Function<SnapshotMatch, String> taken =
        Times.ofRows(session, list.snapshots(), SnapshotMatch::disks, SnapshotMatch::created);
    Table table =
        new Table(
            Column.left("SNAPSHOT"),
            Column.left("TAKEN"),
            Column.right("AGE"),
            Column.right("EXCLUSIVE"),
            Column.left("NOTES"));
    Instant now = session.terminal().clock().instant();
    long exclusive = 0;
    for (SnapshotMatch each : list.snapshots()) {
      table.row(
          each.label(),
          taken.apply(each),
          age(Duration.between(each.created(), now)),
          SpaceText.orDash(session, each.exclusiveBytes()),
          Remarks.line(session, each.remark(), each.held(), each.clones()));
      exclusive += Objects.requireNonNullElse(each.exclusiveBytes(), 0L);
    }
    session.answer(list, table, "no matching snapshots");
    if (!session.script() && list.snapshots().size() > 1) {
      session.also(
          List.of(
              "%s; %s of exclusive data"
                  .formatted(
                      Count.of(list.snapshots().size(), "snapshot"), session.size(exclusive))));
    }
  }
}
