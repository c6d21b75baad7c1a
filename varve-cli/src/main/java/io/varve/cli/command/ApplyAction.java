// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.data.AppliedChanges;
import io.varve.api.data.ApplyChanges;
import io.varve.api.data.DataOperations;
import io.varve.cli.UsageException;
import io.varve.engine.DiskAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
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
  @Parameters(
      index = "0",
      paramLabel = "DISK",
      description = "the target; POOL/DISK for a new disk")
  String disk = "";

  @Parameters(
      index = "1",
      arity = "0..1",
      paramLabel = "FILE",
      description = "the stream (default: standard input); with --server, a file on the server")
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

  @Override
  void run(Session session) throws Exception {
    DiskAddress target = DiskAddress.parseDisk(disk);
    ApplyChanges request =
        new ApplyChanges(
            target.pool(),
            target.disk(),
            file == null ? null : session.serverPath(file),
            as,
            base,
            keepAs,
            discard,
            stay);
    if (discard
        && session.asks()
        && session.call(DataOperations.PREVIEW_APPLY, request).discardsChanges()
        && !session.confirmed(
            "Discards the changes to %s since its last snapshot.".formatted(disk))) {
      return;
    }
    if (file == null && session.terminal().tty().in()) {
      throw new UsageException(
          "standard input is a terminal, not a stream",
          "write: varve snapshot diff ... --stream | varve disk apply " + disk);
    }
    AppliedChanges applied = session.call(DataOperations.APPLY, request);
    session.answer(applied, lines(session, applied));
  }

  private static List<String> lines(Session session, AppliedChanges applied) {
    List<String> lines = new ArrayList<>();
    lines.add(
        applied.already()
            ? "%s: exists already, nothing was written".formatted(applied.snapshot())
            : "%s: applied %s of data and %s of zeros%s"
                .formatted(
                    applied.snapshot(),
                    session.size(applied.dataBytes()),
                    session.size(applied.zeroBytes()),
                    applied.verified() ? ", checksum verified" : ""));
    if (applied.moved()) {
      lines.add("  the disk is on this snapshot now");
      lines.addAll(NewFile.lines(session, DiskAddress.parse(applied.snapshot())));
    } else {
      lines.add(
          "  the disk was not moved; to move it: varve snapshot revert " + applied.snapshot());
    }
    return lines;
  }
}
