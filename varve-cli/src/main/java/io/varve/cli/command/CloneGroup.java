// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.job.Job;
import io.varve.cli.UsageException;
import io.varve.cli.text.Elapsed;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.InstantClone;
import io.varve.ops.job.JobResults;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve clone`: new disks from what a disk is, or was.
@Command(
    name = "clone",
    description = "Creates new disks from a disk or a snapshot.",
    subcommands = {
      CloneGroup.Fast.class,
      CloneGroup.Full.class,
      FlattenAction.class,
      PromoteAction.class,
    },
    footerHeading = "%nExample:%n",
    footer = "  varve clone fast shop@clean test")
final class CloneGroup {
  /// Makes fast clones.
  @Command(
      name = "fast",
      aliases = "linked",
      description = {
        "Creates a fast (linked) clone, which is backed by a snapshot and stores only its own",
        "changes. It copies no data, whatever the size of the disk.",
        "",
        "If the source is a disk, a snapshot is taken first. If its VM is running, the clone is",
        "crash-consistent. Pools of --kind external do not support fast clones.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve clone fast shop@clean test",
        "  varve clone fast shop@clean desk --count 100     # desk-001 to desk-100",
      })
  static final class Fast extends Action {
    @Parameters(index = "0", paramLabel = "DISK[@SNAP]")
    String source = "";

    @Parameters(index = "1", paramLabel = "[POOL/]NAME", description = "in the pool of the source")
    String name = "";

    @Option(
        names = {"-n", "--count"},
        paramLabel = "N",
        defaultValue = "1",
        description = "create N clones atomically, NAME-001 to NAME-N")
    int count;

    @Override
    void run(Session session) {
      long start = System.nanoTime();
      DiskAddress from = DiskAddress.parse(source);
      DiskAddress target = DiskAddress.parseDisk(name);
      requireSamePool(session, from, target, "a fast clone is created", "create a full clone");
      List<CloneOutcome> made =
          session.varve().clones().fast(from, CloneNames.of(target.disk(), count));
      Duration time = Elapsed.since(start);
      session.answer(
          Shapes.list("clones", made.stream().map(Shapes::copy).toList()),
          lines(session, made, time));
    }

    private static List<String> lines(Session session, List<CloneOutcome> made, Duration time) {
      CloneOutcome first = made.getFirst();
      long bytes = made.stream().mapToLong(c -> c.disk().space().allocatedBytes()).sum();
      List<String> lines = new ArrayList<>();
      if (first.snapshotTaken()) {
        lines.add("%s: snapshot taken for the clones".formatted(first.snapshot()));
        lines.addAll(NewFile.lines(session, DiskAddress.parse(first.snapshot())));
      }
      if (made.size() == 1) {
        lines.add(
            "disk %s: fast clone of %s in %s, %s on the host"
                .formatted(
                    first.disk().address(),
                    first.snapshot(),
                    Elapsed.human(time),
                    session.size(bytes)));
        lines.add("  " + first.disk().file());
        return lines;
      }
      lines.add(
          "%d disks, %s to %s: fast clones of %s"
              .formatted(
                  made.size(),
                  first.disk().address(),
                  made.getLast().disk().address(),
                  first.snapshot()));
      lines.add(
          "  %s in total, %s each; %s on the host in total, %s each"
              .formatted(
                  Elapsed.human(time),
                  Elapsed.human(time.dividedBy(made.size())),
                  session.size(bytes),
                  session.size(bytes / made.size())));
      return lines;
    }
  }

  /// Makes a full clone.
  @Command(
      name = "full",
      description = {
        "Creates a full clone, an independent disk with a copy of all data. Holes and zeros are",
        "skipped, and blocks are shared if the file system supports reflinks. If the VM is",
        "running, the clone has the content of the disk at the start of the command. POOL/NAME",
        "may be in another pool.",
        "",
        "With --instant, the clone is usable at once. It starts as a fast clone in the pool of",
        "the source, and a job flattens it ('varve job run'). Any temporary snapshot is",
        "deleted afterwards.",
      },
      footerHeading = "%nExamples:%n",
      footer = {
        "  varve clone full shop@clean shop-copy",
        "  varve clone full shop san/shop-copy",
        "  varve clone full shop@clean shop-now --instant",
      })
  static final class Full extends Action {
    @Parameters(index = "0", paramLabel = "DISK[@SNAP]")
    String source = "";

    @Parameters(index = "1", paramLabel = "[POOL/]NAME")
    String name = "";

    @Option(names = "--instant", description = "return at once; a job copies the data")
    boolean instant;

    @Override
    void run(Session session) {
      DiskAddress target = DiskAddress.parseDisk(name);
      if (instant) {
        begin(session, target);
        return;
      }
      long start = System.nanoTime();
      CloneOutcome made =
          session.varve().clones().full(DiskAddress.parse(source), target.disk(), target.pool());
      DiskView disk = made.disk();
      session.answer(
          Shapes.copy(made),
          "disk %s: full clone of %s in %s, %s on the host"
              .formatted(
                  disk.address(),
                  source,
                  Elapsed.human(Elapsed.since(start)),
                  session.size(disk.space().allocatedBytes())),
          "  %s copied, %s shared, %s skipped as empty"
              .formatted(
                  session.size(made.copiedBytes()),
                  session.size(made.sharedBytes()),
                  session.size(made.skippedBytes())));
    }

    /// A fast clone that a job makes a full one.
    private void begin(Session session, DiskAddress target) {
      DiskAddress from = DiskAddress.parse(source);
      requireSamePool(
          session, from, target, "--instant creates the clone", "omit --instant to copy");
      InstantClone clone = session.varve().clones().instant(from, target.disk());
      Job job = JobResults.of(session.varve(), session.varve().jobs().show(clone.job().toString()));
      List<String> lines = new ArrayList<>();
      lines.add(
          "disk %s: full clone of %s; a job will copy its data"
              .formatted(clone.made().disk().address(), source));
      if (clone.made().snapshotTaken()) {
        lines.addAll(NewFile.lines(session, from));
      }
      lines.addAll(LeftJobs.lines(session, List.of(job)));
      session.answer(Shapes.copy(clone.made()).with("job", job.id().toString()), lines);
    }
  }

  /// A fast clone reads the files of its source, and lies beside them.
  private static void requireSamePool(
      Session session, DiskAddress from, DiskAddress target, String what, String cure) {
    if (target.pool() == null || target.pool().equals(from.pool())) {
      return;
    }
    String pool = session.varve().disks().show(from.diskOnly()).pool();
    if (!pool.equals(target.pool())) {
      throw new UsageException(
          "%s in the pool of the source, '%s'".formatted(what, pool), cure + " into another pool");
    }
  }
}
