// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import io.varve.engine.NotFoundException;
import io.varve.engine.model.ApplyOutcome;
import io.varve.engine.model.ApplySpec;
import java.io.BufferedInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve disk apply`: puts a difference on another copy.
@Command(
    name = "apply",
    description = {
      "Puts a stream of 'snapshot diff --stream' on another copy of the disk.",
      "It comes from standard input, or from FILE. The result becomes a snapshot of DISK, called"
          + " as",
      "at the sender, and DISK goes to it.",
      "A stream of --full makes a new disk; every other one needs the snapshot that it goes on",
      "from, known by its identity, or by its content where the stream has --base-checksum.",
      "",
      "Nothing of DISK changes before the whole stream is there and its checksum matches. After a",
      "crash at any moment, apply the same stream again. On external storage the snapshot lies",
      "inside the image, and nobody else can use DISK while the stream comes.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve disk apply main/shop < shop-monday.vdiff",
      "  ssh prod varve snapshot diff shop@a shop@b --stream | varve disk apply shop",
      "  varve disk apply shop tuesday.vdiff --keep-as mine",
    })
final class ApplyAction extends Action {
  private static final int BUFFER = 1 << 16;

  @Parameters(index = "0", paramLabel = "DISK", description = "POOL/DISK where it is to be made")
  String disk = "";

  @Parameters(index = "1", arity = "0..1", paramLabel = "FILE", description = "with the stream")
  @Nullable Path file;

  @Option(
      names = "--as",
      paramLabel = "NAME",
      description = "name of the snapshot that comes (default: as at the sender)")
  @Nullable String as;

  @Option(
      names = "--base",
      paramLabel = "SNAP",
      description = "believe that this snapshot of DISK is what the stream goes on from")
  @Nullable String base;

  @Option(
      names = "--keep-as",
      paramLabel = "NAME",
      description = "keeps what was written to DISK since, in a snapshot of that name")
  @Nullable String keepAs;

  @Option(names = "--discard", description = "what was written to DISK since may be lost")
  boolean discard;

  @Option(names = "--stay", description = "DISK stays where it stands; only the snapshot comes")
  boolean stay;

  /// Nothing is given up of a disk that is as its last snapshot, or not there yet.
  private static boolean isChanged(Session session, DiskAddress target) {
    try {
      session.varve().disks().finish(target);
      return session.varve().disks().show(target).changedSince();
    } catch (NotFoundException _) {
      return false;
    }
  }

  @Override
  void run(Session session) throws Exception {
    DiskAddress target = DiskAddress.parseDisk(disk);
    if (target.pool() == null) {
      Target place = Target.orExisting(session.varve(), disk);
      target = DiskAddress.disk(place.pool(), place.name());
    }
    String question = "Gives up what was written to %s since its last snapshot.".formatted(disk);
    if (discard && keepAs == null && isChanged(session, target) && !session.confirmed(question)) {
      return;
    }
    ApplySpec spec = new ApplySpec(as, keepAs, discard, stay, baseName(target));
    String pool = String.valueOf(target.pool());
    Set<UUID> known = LeftJobs.before(session, pool);
    ApplyOutcome outcome;
    try (InputStream in = input(session)) {
      outcome = session.varve().diffs().apply(target, in, spec);
    }
    List<UUID> jobs = LeftJobs.since(session, pool, known);
    session.answer(Shapes.applied(outcome).with("jobs", Shapes.ids(jobs)), lines(session, outcome));
  }

  /// The base may have its disk before it, as snapshots have in other commands.
  private @Nullable String baseName(DiskAddress target) {
    String word = base;
    if (word == null) {
      return null;
    }
    int at = word.indexOf('@');
    boolean own =
        at >= 0 && List.of("", target.disk(), target.toString()).contains(word.substring(0, at));
    return own ? word.substring(at + 1) : word;
  }

  private InputStream input(Session session) throws IOException {
    if (file != null) {
      return new BufferedInputStream(Files.newInputStream(file), BUFFER);
    }
    if (session.terminal().tty().in()) {
      throw new UsageException(
          "there is no stream on standard input, but your keyboard",
          "write: varve snapshot diff ... --stream | varve disk apply %s".formatted(disk));
    }
    return new BufferedInputStream(session.terminal().in(), BUFFER);
  }

  private static List<String> lines(Session session, ApplyOutcome outcome) {
    List<String> lines = new ArrayList<>();
    lines.add(
        outcome.already()
            ? "%s: here already, nothing was written".formatted(outcome.snapshot())
            : "%s: %s data and %s zero put on its base%s"
                .formatted(
                    outcome.snapshot(),
                    session.size(outcome.totals().dataBytes()),
                    session.size(outcome.totals().zeroBytes()),
                    outcome.verified() ? ", checksum of the result is right" : ""));
    lines.add(
        outcome.moved()
            ? "  the disk stands on it"
            : "  the disk stays where it was; go there: varve snapshot revert "
                + outcome.snapshot());
    if (outcome.moved()) {
      lines.addAll(NewFile.lines(session, DiskAddress.parse(outcome.snapshot())));
    }
    return lines;
  }
}
