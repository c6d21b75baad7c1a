// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.Count;
import io.varve.engine.model.DiffSpec;
import io.varve.engine.model.DiffView;
import io.varve.image.diff.RangeSink;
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

  @Override
  void run(Session session) {
    DiskAddress named = DiskAddress.parse(first);
    if (!stream && (noChecksum || baseChecksum)) {
      throw new UsageException(
          "--no-checksum and --base-checksum need --stream", "add --stream, or leave them out");
    }
    DiskAddress from = full ? null : named;
    DiskAddress to = full ? named : second(session, named);
    if (stream) {
      send(session, from, to);
    } else {
      list(session, from, to);
    }
  }

  private DiskAddress second(Session session, DiskAddress from) {
    String to = second;
    if (to == null) {
      throw new UsageException(
          "snapshot diff needs TO",
          "write: varve snapshot diff DISK@OLD DISK@NEW, or DISK@OLD DISK for its current state");
    }
    return DiffTarget.of(session.varve(), from, to);
  }

  private void send(Session session, @Nullable DiskAddress from, DiskAddress to) {
    if (full && second != null) {
      throw new UsageException("--full takes only one state", "leave '" + second + "' out");
    }
    if (session.json()) {
      throw new UsageException("--json and --stream cannot be combined", "leave one of them out");
    }
    if (session.terminal().tty().out()) {
      throw new UsageException(
          "standard output is a terminal, and the stream is binary",
          "redirect it: ... | varve disk apply DISK, or ... > FILE");
    }
    DiffSpec spec =
        DiffSpec.USUAL
            .withByContent(compare)
            .withResultDigest(!noChecksum)
            .withBaseDigest(baseChecksum);
    DiffView sent = session.varve().diffs().send(from, to, spec, session.terminal().out());
    session.terminal().flush();
    session.note("sent %s: %s".formatted(states(sent), sum(session, sent)));
  }

  private void list(Session session, @Nullable DiskAddress from, DiskAddress to) {
    PrintStream out = session.terminal().out();
    if (session.json()) {
      DiffJson json = new DiffJson(out, from, to);
      json.end(session.varve().diffs().ranges(from, to, compare, json));
      return;
    }
    RangeSink lines =
        session.script()
            ? (start, length, zero) -> out.println(start + "\t" + length + "\t" + kind(zero))
            : (start, length, zero) ->
                out.println(
                    String.format(
                        Locale.ROOT, "%#14x  %10s  %s", start, session.size(length), kind(zero)));
    DiffView view = session.varve().diffs().ranges(from, to, compare, lines);
    if (!session.script()) {
      session.also(List.of("%s: %s".formatted(states(view), sum(session, view))));
    }
  }

  private static String states(DiffView view) {
    return view.from() == null ? "all of " + view.to() : view.from() + " to " + view.to();
  }

  static String kind(boolean zero) {
    return zero ? "zero" : "data";
  }

  private static String sum(Session session, DiffView view) {
    String size =
        view.from() == null || view.fromSize() == view.toSize()
            ? ""
            : ", size %s to %s"
                .formatted(session.size(view.fromSize()), session.size(view.toSize()));
    return "%s, %s data, %s zero%s"
        .formatted(
            Count.of(view.totals().ranges(), "range"),
            session.size(view.totals().dataBytes()),
            session.size(view.totals().zeroBytes()),
            size);
  }
}
