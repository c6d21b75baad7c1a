// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import io.varve.api.system.FindingCode;
import io.varve.api.system.Fix;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;

/// The rows of [FindingTableIT] for a repository's unused space.
final class PruneRows {
  static final List<FindingRow> ALL =
      List.of(
          FindingRow.row(
                  FindingCode.PRUNE_ADVISED,
                  "an expired backup",
                  PruneRows::expire,
                  PruneRows::prune,
                  PruneRows::automate)
              .with(FindingRow.Trait.ADVICE),
          FindingRow.row(
                  FindingCode.PRUNE_BLOCKED,
                  "a snapshot of another program",
                  PruneRows::share,
                  FindingRow.byHand(
                      bed -> bed.ok("repo add store " + bed.folder + "/store --no-auto-prune")))
              .with(FindingRow.Trait.ADVICE));

  private PruneRows() {}

  private static void expire(FindingBed bed) throws IOException {
    byte[] data = new byte[65 << 20];
    new Random(66).nextBytes(data);
    bed.repository();
    bed.ok("disk create p/lab 65M");
    bed.cli.ok(data, "disk", "write", "p/lab", "0");
    bed.ok("backup create p/lab store --keep 1");
    bed.ok("disk write p/lab 0 --pattern 0x01 --length 65M");
    bed.contents.put("p/lab", 1);
    bed.ok("backup create p/lab store --keep 1");
  }

  private static void automate(FindingBed bed, Fix fix) throws IOException {
    bed.ok(
        fix.description()
            .replaceFirst(".*: varve ", "")
            .replace("FILE", bed.secret("correct-horse").toString()));
    bed.ok("upkeep");
  }

  private static void share(FindingBed bed) throws IOException {
    Path password = bed.secret("correct-horse");
    bed.repository(bed.folder + "/store --auto-prune");
    FindingBed.shell(
        "restic --no-cache -r %s/store -p %s backup %2$s".formatted(bed.folder, password));
    bed.ok("disk create p/lab 1M");
    bed.write("p/lab", 1);
    bed.ok("backup create p/lab store");
    bed.ok("backup check store");
    bed.ok("upkeep");
  }

  private static void prune(FindingBed bed, Fix fix) throws IOException {
    String[] commands = fix.command().split(" && varve ", 2);
    FindingBed.shell("RESTIC_PASSWORD=correct-horse " + commands[0] + " --no-cache");
    bed.ok(commands[1]);
  }
}
