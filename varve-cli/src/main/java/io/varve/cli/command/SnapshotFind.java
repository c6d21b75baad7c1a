// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.engine.VarveException;
import io.varve.engine.model.Count;
import io.varve.engine.model.PointInTime;
import io.varve.engine.model.SpaceAccount;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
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
      description = "taken before: 30d, 2w, 2026-11-30")
  @Nullable String olderThan;

  @Option(names = "--by", paramLabel = "ORDER", description = "age (default), space or name")
  Order by = Order.AGE;

  @Option(names = "--by-hand", description = "omit scheduled snapshots")
  boolean byHand;

  /// What comes first.
  enum Order {
    AGE,
    SPACE,
    NAME
  }

  /// A line: a snapshot, or those that the disks of a VM have of one moment.
  private record Row(String name, List<FoundSnapshot> of, @Nullable Long held) {
    Instant taken() {
      return of.getFirst().view().created();
    }
  }

  static @Nullable Instant before(Session session, @Nullable String olderThan) {
    try {
      return olderThan == null
          ? null
          : PointInTime.ago(
              olderThan, session.terminal().clock().instant(), ZoneId.systemDefault());
    } catch (IllegalArgumentException e) {
      throw new UsageException(String.valueOf(e.getMessage()), "such as --older-than 30d");
    }
  }

  @Override
  void run(Session session) {
    Instant before = before(session, olderThan);
    Map<String, SpaceAccount> accounts = new HashMap<>();
    Map<String, List<FoundSnapshot>> rows = new LinkedHashMap<>();
    for (FoundSnapshot each : FoundSnapshot.all(session.varve(), what)) {
      if ((before == null || each.view().created().isBefore(before))
          && !(byHand && each.remark().scheduled())) {
        String name =
            each.vm() == null ? each.full() : "VM " + each.vm() + "@" + each.view().name();
        rows.computeIfAbsent(name, _ -> new ArrayList<>()).add(each);
      }
    }
    rows.values().stream()
        .flatMap(List::stream)
        .map(each -> each.view().disk().substring(0, each.view().disk().indexOf('/')))
        .distinct()
        .forEach(pool -> accounts.putAll(accounts(session, pool)));
    List<Row> sorted =
        rows.entrySet().stream()
            .map(row -> new Row(row.getKey(), row.getValue(), held(row.getValue(), accounts)))
            .sorted(order())
            .toList();
    answer(session, sorted);
  }

  private static Map<String, SpaceAccount> accounts(Session session, String pool) {
    Map<String, SpaceAccount> accounts = new HashMap<>();
    try {
      session
          .varve()
          .space()
          .pool(pool)
          .nodes()
          .forEach(node -> accounts.put(node.address(), node));
    } catch (VarveException e) {
      Accounts.warn(session, "pool " + pool, e);
    }
    return accounts;
  }

  private static @Nullable Long held(List<FoundSnapshot> of, Map<String, SpaceAccount> accounts) {
    long held = 0;
    for (FoundSnapshot each : of) {
      SpaceAccount account = accounts.get(each.full());
      if (account == null) {
        return null;
      }
      held += account.exclusiveBytes();
    }
    return held;
  }

  private Comparator<Row> order() {
    return switch (by) {
      case AGE -> Comparator.comparing(Row::taken).thenComparing(Row::name);
      case NAME -> Comparator.comparing(Row::name);
      case SPACE ->
          Comparator.comparingLong((Row row) -> row.held == null ? -1 : row.held)
              .reversed()
              .thenComparing(Row::taken);
    };
  }

  private static void answer(Session session, List<Row> rows) {
    Table table =
        new Table(
            Column.left("SNAPSHOT"),
            Column.left("TAKEN"),
            Column.right("AGE"),
            Column.right("EXCLUSIVE"),
            Column.left("NOTES"));
    Instant now = session.terminal().clock().instant();
    for (Row row : rows) {
      table.row(
          row.name,
          session.time(row.taken()),
          age(Duration.between(row.taken(), now)),
          row.held == null ? "-" : session.size(row.held),
          Remarks.line(session, row.of.getFirst()));
    }
    session.answer(
        Shapes.list("snapshots", rows.stream().map(SnapshotFind::shape).toList()),
        table,
        "no matching snapshots");
    if (!session.script() && rows.size() > 1) {
      long held = rows.stream().mapToLong(row -> row.held == null ? 0 : row.held).sum();
      session.also(
          List.of(
              "%s; %s of exclusive data"
                  .formatted(Count.of(rows.size(), "snapshot"), session.size(held))));
    }
  }

  static String age(Duration age) {
    if (age.toMinutes() < 60) {
      return Math.max(0, age.toMinutes()) + "min";
    }
    return age.toHours() < 48 ? age.toHours() + "h" : age.toDays() + "d";
  }

  private static Shapes.Shape shape(Row row) {
    FoundSnapshot first = row.of.getFirst();
    return Shapes.shape()
        .with("name", first.view().name())
        .with("vm", first.vm())
        .with("disks", row.of.stream().map(each -> each.view().disk()).toList())
        .with("created", row.taken().toString())
        .with("exclusiveBytes", row.held)
        .with("clones", row.of.stream().flatMap(each -> each.view().clones().stream()).toList())
        .with("held", row.of.stream().anyMatch(each -> each.hold() != null))
        .with("remark", Remarks.shape(first.remark()));
  }
}
