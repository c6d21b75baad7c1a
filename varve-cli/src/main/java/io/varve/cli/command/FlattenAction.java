// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.clone.CloneOperations;
import io.varve.api.clone.FlattenClone;
import io.varve.api.clone.Flattening;
import io.varve.engine.DiskAddress;
import io.varve.engine.text.Count;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// Makes a fast clone stand alone.
@Command(
    name = "flatten",
    description = {
      "Makes a fast clone independent by copying the data that it shares with other disks.",
      "The content of the clone does not change, and other clones and the source are not",
      "affected. Layers that nothing reads afterwards are freed.",
      "",
      "The work is a job that resumes after a crash. A registered VM or a client of",
      "'varve serve' can use the disk meanwhile.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve clone flatten desk-007 --dry-run       # bytes to be moved and freed",
      "  varve clone flatten desk-007",
    })
final class FlattenAction extends Action {
  @Parameters(index = "0", paramLabel = "DISK")
  String disk = "";

  @Option(
      names = {"-n", "--dry-run"},
      description = "show what would be moved and freed, and change nothing")
  boolean dryRun;

  @Option(
      names = {"--background", "--no-wait"},
      description = "queue the job for 'varve job run' and return")
  boolean background;

  @Override
  void run(Session session) {
    DiskAddress address = DiskAddress.parseDisk(disk);
    Flattening result =
        session.call(
            dryRun ? CloneOperations.PREVIEW_FLATTEN : CloneOperations.FLATTEN,
            new FlattenClone(address.pool(), address.disk(), background));
    answer(session, result, List.of(result));
  }

  /// Prints the flattening of each disk, and fails if a job has.
  static void answer(Session session, Record result, List<Flattening> disks) {
    session.answer(result, disks.stream().flatMap(disk -> lines(session, disk).stream()).toList());
  }

  private static List<String> lines(Session session, Flattening result) {
    List<String> lines = new ArrayList<>();
    lines.add(
        "disk %s: reads %s of other disks; %s to be moved, %s to be allocated, %s to be freed"
            .formatted(
                result.disk(),
                Count.of(result.layers(), "layer"),
                session.size(result.movedBytes()),
                session.size(result.grownBytes()),
                session.size(result.freedBytes())));
    lines.addAll(JobText.queued(session, result.jobResults()));
    return lines;
  }
}
