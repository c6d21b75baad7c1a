// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Download;
import io.varve.api.data.ChangeList;
import io.varve.api.data.ChangeStream;
import io.varve.api.data.ChangeTotals;
import io.varve.api.data.ChangedRange;
import io.varve.api.data.DataOperations;
import io.varve.api.data.ListChanges;
import io.varve.api.data.StreamChanges;
import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import io.varve.ops.Enums;
import java.io.IOException;
import java.io.PrintStream;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve snapshot diff`: what changed between two states of a disk.
@Command(
    name = "diff",
    description = {
      "Lists the ranges that differ between two states of a disk.",
      "A state is any snapshot of one tree, on any branch or clone, or the disk as it",
      "is now. Only the indexes of the layers in between are read, so the cost depends",
      "on the changes and not on the size of the disk. A range that was rewritten with",
      "the same data is listed too, unless you give --compare.",
      "",
      "--stream writes the ranges with their data, for 'varve disk apply'. The stream",
      "ends with a checksum of the result, which reads all of TO once. --full writes",
      "all of TO, and creates a new disk when it is applied.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve snapshot diff shop@monday shop@tuesday",
      "  varve snapshot diff shop@monday shop --json",
      "  varve snapshot diff --full shop@monday --stream > shop-monday.vdiff",
      "  varve snapshot diff shop@monday shop@tuesday --stream |",
      "    ssh backup varve disk apply shop",
    })
final class DiffAction extends Action {
  @Parameters(
      index = "0",
      paramLabel = "FROM",
      description = "DISK@SNAP, or DISK for its current state; with --full, the state to send")
  String first = "";

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "TO",
      description =
          "DISK@SNAP, @SNAP of the same disk, or DISK for its current state; SNAP if no disk has"
              + " that name")
  @Nullable String second;

  @Option(names = "--full", description = "the whole content of one state")
  boolean full;

  @Option(names = "--compare", description = "read both states and omit equal 4 KiB blocks")
  boolean compare;

  @Option(names = "--stream", description = "write a stream with the data, for 'disk apply'")
  boolean stream;

  @Option(
      names = "--no-checksum",
      description = "stream: omit the checksum of the result, which reads all of TO")
  boolean noChecksum;

  @Option(
      names = "--base-checksum",
      description =
          "stream: add a checksum of FROM, to recognize a base that was copied by other means")
  boolean baseChecksum;

  /// Ranges per request. It bounds the memory that a huge difference takes.
  private static final int PAGE = 500_000;

  @Override
  void run(Session session) throws IOException {
    DiskAddress named = DiskAddress.parse(first);
    if (!stream && (noChecksum || baseChecksum)) {
      throw new UsageException(
          "--no-checksum and --base-checksum need --stream", "add --stream, or leave them out");
    }
    if (!full && second == null) {
      throw new UsageException(
          "snapshot diff needs TO",
          "write: varve snapshot diff DISK@OLD DISK@NEW, or DISK@OLD DISK for its current state");
    }
    if (stream) {
      send(session, named);
    } else {
      list(session, named);
    }
  }

  private void send(Session session, DiskAddress named) throws IOException {
    if (session.json()) {
      throw new UsageException("--json and --stream cannot be combined", "leave one of them out");
    }
    if (session.terminal().tty().out()) {
      throw new UsageException(
          "standard output is a terminal, and the stream is binary",
          "redirect it: ... | varve disk apply DISK, or ... > FILE");
    }
    Download download =
        session.call(
            DataOperations.STREAM_CHANGES,
            new StreamChanges(
                named.pool(),
                named.disk(),
                named.snapshot(),
                second,
                full,
                compare,
                noChecksum,
                baseChecksum));
    Downloads.print(session, download);
    if (download instanceof ChangeStream local) {
      session.note("sent " + summary(session, local.totals()));
    }
  }

  private void list(Session session, DiskAddress named) {
    PrintStream out = session.terminal().out();
    ChangeList page = page(session, named, 0);
    DiffJson json = session.json() ? new DiffJson(out, page.from(), page.to()) : null;
    for (int offset = PAGE; ; offset += PAGE) {
      page.ranges()
          .forEach(json != null ? json::range : range -> out.println(line(session, range)));
      if (offset >= page.totals().rangeCount()) {
        break;
      }
      page = page(session, named, offset);
    }
    if (json != null) {
      json.end(page.totals());
    } else if (!session.script()) {
      session.also(List.of(summary(session, page.totals())));
    }
  }

  private ChangeList page(Session session, DiskAddress named, int offset) {
    return session.call(
        DataOperations.LIST_CHANGES,
        new ListChanges(
            named.pool(), named.disk(), named.snapshot(), second, full, compare, PAGE, offset));
  }

  private static String line(Session session, ChangedRange range) {
    String kind = Enums.word(range.kind());
    return session.script()
        ? range.start() + "\t" + range.length() + "\t" + kind
        : String.format(
            Locale.ROOT, "%#14x  %10s  %s", range.start(), session.size(range.length()), kind);
  }

  private static String summary(Session session, ChangeTotals totals) {
    String from = totals.fromAddress();
    String size =
        from == null || totals.fromSize() == totals.toSize()
            ? ""
            : ", size %s to %s"
                .formatted(session.size(totals.fromSize()), session.size(totals.toSize()));
    return "%s: %s, %s data, %s zero%s"
        .formatted(
            from == null ? "all of " + totals.toAddress() : from + " to " + totals.toAddress(),
            Count.of(totals.rangeCount(), "range"),
            session.size(totals.dataBytes()),
            session.size(totals.zeroBytes()),
            size);
  }
}
