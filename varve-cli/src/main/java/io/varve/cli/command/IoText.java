// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.data.GuestCounters;
import io.varve.api.data.HostCounters;
import io.varve.api.data.IoCounters;
import io.varve.api.data.ProbePhase;
import io.varve.api.data.ProbeRow;
import io.varve.api.snapshot.KindOfSnapshot;
import io.varve.cli.text.Table;
import io.varve.cli.text.Table.Column;
import io.varve.ops.ByteSize;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/// What guest I/O costs on the host, in words and tables. Every figure was counted by the storage.
final class IoText {
  /// Where the figures begin, behind the longest label.
  private static final int LABELS = 29;

  private IoText() {}

  /// One call's cost.
  static List<String> sentence(Session session, IoCounters io) {
    return List.of(
        "  guest: %d reads (%s), %d writes (%s), %d flushes"
            .formatted(
                io.guest().reads(),
                session.size(io.guest().readBytes()),
                io.guest().writes(),
                session.size(io.guest().writeBytes()),
                io.guest().flushes()),
        "  host:  %d reads (%s), %d writes (%s), %d flushes, opening and closing included"
            .formatted(
                io.host().reads(),
                session.size(io.host().readBytes()),
                io.host().writes(),
                session.size(io.host().writeBytes()),
                io.host().flushes()));
  }

  /// The counters of a disk.
  static Table counters(Session session, IoCounters io) {
    Table table =
        new Table(
            Column.left(""),
            Column.right("READS"),
            Column.right("READ"),
            Column.right("WRITES"),
            Column.right("WRITTEN"),
            Column.right("FLUSHES"),
            Column.right("PUNCHED"));
    GuestCounters guest = io.guest();
    HostCounters host = io.host();
    table.row(
        "guest",
        guest.reads(),
        session.size(guest.readBytes()),
        guest.writes(),
        session.size(guest.writeBytes()),
        guest.flushes(),
        "-");
    table.row(
        "host",
        host.reads(),
        session.size(host.readBytes()),
        host.writes(),
        session.size(host.writeBytes()),
        host.flushes(),
        session.size(host.punchedBytes()));
    if (guest.writes() > 0) {
      table.row(
          "host per guest write",
          per(host.reads(), guest.writes()),
          ByteSize.human(host.readBytes() / guest.writes()),
          per(host.writes(), guest.writes()),
          ByteSize.human(host.writeBytes() / guest.writes()),
          per(host.flushes(), guest.writes()),
          ByteSize.human(host.punchedBytes() / guest.writes()));
    }
    return table;
  }

  /// The experiment: for each moment, what one guest write cost, compute snapshots beside storage
  /// snapshots.
  static List<String> probe(List<ProbeRow> rows) {
    List<String> lines = new ArrayList<>();
    lines.add(" ".repeat(LABELS) + "COW, compute snapshot            ROW, storage snapshot");
    for (boolean flushEach : new boolean[] {false, true}) {
      List<ProbeRow> part = rows.stream().filter(r -> r.flushEach() == flushEach).toList();
      if (!part.isEmpty()) {
        lines.addAll(probeTable(part, flushEach));
        lines.addAll(summary(part));
      }
    }
    return lines;
  }

  private static List<String> probeTable(List<ProbeRow> rows, boolean flushEach) {
    Table table =
        new Table(
            Column.left(flushEach ? "each write flushed" : "one flush at the end"),
            Column.right("reads"),
            Column.right("writes"),
            Column.right("   bytes"),
            Column.right("flush"),
            Column.right("   reads"),
            Column.right("writes"),
            Column.right("   bytes"),
            Column.right("flush"));
    for (ProbePhase phase : ProbePhase.values()) {
      List<Object> cells = new ArrayList<>();
      cells.add(words(phase));
      cells.addAll(cells(find(rows, phase, KindOfSnapshot.COMPUTE)));
      cells.addAll(cells(find(rows, phase, KindOfSnapshot.STORAGE)));
      table.row(cells.toArray());
    }
    return table.forPeople("");
  }

  private static @Nullable ProbeRow find(
      List<ProbeRow> rows, ProbePhase phase, KindOfSnapshot kind) {
    return rows.stream()
        .filter(row -> row.phase() == phase && row.snapshotKind() == kind)
        .findFirst()
        .orElse(null);
  }

  /// What the table comes to: a change of what a snapshot holds, against one of what none does.
  private static List<String> summary(List<ProbeRow> rows) {
    List<String> lines = new ArrayList<>();
    for (KindOfSnapshot kind : List.of(KindOfSnapshot.COMPUTE, KindOfSnapshot.STORAGE)) {
      ProbeRow before = find(rows, ProbePhase.CHANGE_IN_PLACE, kind);
      ProbeRow after = find(rows, ProbePhase.FIRST_CHANGE_AFTER_SNAPSHOT, kind);
      ProbeRow fresh = find(rows, ProbePhase.NEW_DATA, kind);
      ProbeRow freshAfter = find(rows, ProbePhase.NEW_DATA_AFTER_SNAPSHOT, kind);
      if (before != null && after != null && fresh != null && freshAfter != null) {
        lines.add(
            "%s: a first change takes %s times the I/Os and %s times the bytes; new data %s times"
                .formatted(
                    kind == KindOfSnapshot.COMPUTE ? "COW" : "ROW",
                    ratio(calls(after), calls(before)),
                    ratio(bytes(after), bytes(before)),
                    ratio(calls(freshAfter), calls(fresh))));
      }
    }
    return lines;
  }

  private static long calls(ProbeRow row) {
    return row.io().host().reads() + row.io().host().writes();
  }

  private static long bytes(ProbeRow row) {
    return row.io().host().readBytes() + row.io().host().writeBytes();
  }

  private static String ratio(long after, long before) {
    return before == 0 ? "-" : String.format(Locale.ROOT, "%.1f", (double) after / before);
  }

  private static List<Object> cells(@Nullable ProbeRow row) {
    if (row == null || row.io().guest().writes() == 0) {
      return List.of("-", "-", "-", "-");
    }
    long writes = row.io().guest().writes();
    HostCounters host = row.io().host();
    return List.of(
        per(host.reads(), writes),
        per(host.writes(), writes),
        ByteSize.human(bytes(row) / writes),
        per(host.flushes(), writes));
  }

  private static String per(long count, long writes) {
    return String.format(Locale.ROOT, "%.2f", (double) count / writes);
  }

  private static String words(ProbePhase phase) {
    return switch (phase) {
      case NEW_DATA -> "new data, no snapshot";
      case CHANGE_IN_PLACE -> "change, no snapshot";
      case FIRST_CHANGE_AFTER_SNAPSHOT -> "first change after snapshot";
      case SECOND_CHANGE_AFTER_SNAPSHOT -> "second change of the same";
      case NEW_DATA_AFTER_SNAPSHOT -> "new data after snapshot";
    };
  }
}
