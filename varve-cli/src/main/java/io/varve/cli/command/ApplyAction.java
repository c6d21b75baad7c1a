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

/// `varve disk apply`: applies a stream to a disk.
@Command(
    name = "apply",
    description = {
      "Applies a stream from 'snapshot diff --stream' to a disk.",
      "The stream is read from FILE or standard input. The result becomes a snapshot",
      "of DISK, named as at the source, and DISK is moved to it. A --full stream",
      "creates a new disk. Any other stream needs its base snapshot, which is found by",
      "its id, or by its content if the stream has --base-checksum.",
      "",
      "DISK does not change until the whole stream has arrived and its checksum",
      "matches. After a crash, apply the same stream again. On external storage the",
      "snapshot is stored inside the image, and DISK is locked meanwhile.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve disk apply main/shop < shop-monday.vdiff",
      "  ssh prod varve snapshot diff shop@a shop@b --stream | varve disk apply shop",
      "  varve disk apply shop tuesday.vdiff --keep-as mine",
    })
final class ApplyAction extends Action {
  private static final int BUFFER = 1 << 16;

  @Parameters(
      index = "0",
      paramLabel = "DISK",
      description = "the target; POOL/DISK for a new disk")
  String disk = "";

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "FILE",
      description = "the stream (default: standard input)")
  @Nullable Path file;

  @Option(
      names = "--as",
      paramLabel = "NAME",
      description = "name of the new snapshot (default: as at the source)")
  @Nullable String as;

  @Option(
      names = "--base",
      paramLabel = "SNAP",
      description = "use this snapshot of DISK as the base, without verifying it")
  @Nullable String base;

  @Option(
      names = "--keep-as",
      paramLabel = "NAME",
      description = "keep DISK's own changes in a snapshot of this name")
  @Nullable String keepAs;

  @Option(names = "--discard", description = "discard DISK's own changes")
  boolean discard;

  @Option(names = "--stay", description = "add the snapshot, but do not move DISK to it")
  boolean stay;

  /// A disk that is unchanged, or does not exist yet, has nothing to discard.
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
    String question = "Discards the changes to %s since its last snapshot.".formatted(disk);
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

  /// Accepts `DISK@SNAP` too, as other commands do.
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
          "standard input is a terminal, not a stream",
          "write: varve snapshot diff ... --stream | varve disk apply %s".formatted(disk));
    }
    return new BufferedInputStream(session.terminal().in(), BUFFER);
  }

  private static List<String> lines(Session session, ApplyOutcome outcome) {
    List<String> lines = new ArrayList<>();
    lines.add(
        outcome.already()
            ? "%s: exists already, nothing was written".formatted(outcome.snapshot())
            : "%s: applied %s of data and %s of zeros%s"
                .formatted(
                    outcome.snapshot(),
                    session.size(outcome.totals().dataBytes()),
                    session.size(outcome.totals().zeroBytes()),
                    outcome.verified() ? ", checksum verified" : ""));
    lines.add(
        outcome.moved()
            ? "  the disk is on this snapshot now"
            : "  the disk was not moved; to move it: varve snapshot revert " + outcome.snapshot());
    if (outcome.moved()) {
      lines.addAll(NewFile.lines(session, DiskAddress.parse(outcome.snapshot())));
    }
    return lines;
  }
}
