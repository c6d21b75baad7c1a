// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.scrub.AcceptDamage;
import io.varve.api.scrub.AcceptedDamage;
import io.varve.api.scrub.DamagedFile;
import io.varve.api.scrub.ListScrubStatus;
import io.varve.api.scrub.PoolScrub;
import io.varve.api.scrub.Scrub;
import io.varve.api.scrub.ScrubOperations;
import io.varve.api.scrub.ScrubReport;
import io.varve.api.scrub.ScrubStatus;
import io.varve.api.scrub.SetScrubSchedule;
import io.varve.cli.ExitCode;
import io.varve.cli.UsageException;
import io.varve.engine.text.Count;
import io.varve.ops.Problems;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve scrub`: finds and repairs bit rot.
@Command(
    name = "scrub",
    description = {
      "Finds bit rot in snapshots, and repairs it from replicas.",
      "It compares every frozen layer and VM state with its checksums, and names what"
          + " is damaged. VMs keep running. It exits with 1 if something is damaged, or could"
          + " not be checked.",
    },
    footer = {
      "  varve scrub                            # all pools",
      "  varve scrub main/shop --repair",
      "  varve scrub main --every 30d --rate 50M",
      "  varve scrub --status",
    })
@OptionGroup(
    title = "Common options",
    options = {"--repair", "--every", "--rate", "--status"})
@OptionGroup(
    title = "Repair",
    options = {"--damaged", "--from", "--trust-source"},
    text = "A repair keeps what it overwrites in the pool's set-aside directory.")
@OptionGroup(
    title = "Snapshots that another program has changed",
    options = {"--accept", "--discard-changes"},
    text =
        "They are not repaired unasked. Keep the change with --accept, or undo it with"
            + " --repair --discard-changes.")
@OptionGroup(
    title = "Checksums",
    text =
        "They are computed after a snapshot: by 'varve serve', 'varve upkeep' or the"
            + " first scrub. Active layers, compute snapshots and external storage have none.")
final class ScrubAction extends Action {
  private static final int SHOWN_RANGES = 4;

  @Parameters(arity = "0..1", paramLabel = "POOL[/DISK]", description = "default: all pools")
  @Nullable String target;

  @Option(names = "--repair", description = "repair damage from replicas")
  boolean repair;

  @Option(
      names = "--from",
      paramLabel = "DEST",
      description =
          "repair from POOL, HOST:POOL or repo::NAME, a replica or the source (default: every"
              + " replica)")
  @Nullable String from;

  @Option(
      names = "--trust-source",
      description = "also overwrite replicas that match their checksums but differ from DEST")
  boolean trustSource;

  @Option(
      names = "--discard-changes",
      description = "also undo what another program, such as qemu-img commit, wrote to a snapshot")
  boolean discardChanges;

  @Option(names = "--damaged", description = "read only what is known to be damaged")
  boolean damaged;

  @Option(
      names = "--rate",
      paramLabel = "SIZE",
      description = "bytes per second; 0: no limit (default: 200M)")
  @Nullable String rate;

  @Option(
      names = "--every",
      paramLabel = "TIME",
      description =
          "do not scrub now, but let upkeep verify each layer once in this time: 30d, or never")
  @Nullable String every;

  @Option(
      names = "--status",
      description = "show coverage, schedule and known damage; read no data")
  boolean status;

  @Option(
      names = "--accept",
      description = "keep known damage or changes, and give them new checksums")
  boolean accept;

  @Override
  void run(Session session) throws IOException {
    String[] words = target == null ? new String[0] : target.split("/", 2);
    String pool = words.length > 0 ? words[0] : null;
    String disk = words.length > 1 ? words[1] : null;
    boolean reads = from != null || damaged || trustSource || discardChanges;
    if (status) {
      requireAlone(
          "--status", reads || repair || accept || rate != null || every != null || disk != null);
      status(session, session.call(ScrubOperations.STATUS, new ListScrubStatus(pool)));
    } else if (accept) {
      requireAlone("--accept", reads || repair || rate != null || every != null);
      accept(session, requirePool("--accept", pool), disk);
    } else if (every != null) {
      requireAlone("--every", reads || disk != null);
      ScrubStatus result =
          session.call(
              ScrubOperations.SCHEDULE,
              new SetScrubSchedule(requirePool("--every", pool), every, rate, repair));
      session.answer(result, "pool %s: %s".formatted(pool, schedule(session, result)));
    } else {
      report(
          session,
          session.call(
              ScrubOperations.SCRUB,
              new Scrub(pool, disk, rate, damaged, repair, from, trustSource, discardChanges)));
    }
  }

  private static void requireAlone(String option, boolean conflict) {
    if (conflict) {
      throw new UsageException(
          option + " does not go with the other arguments", "see: varve scrub --help");
    }
  }

  private static String requirePool(String option, @Nullable String pool) {
    if (pool == null) {
      throw new UsageException(option + " needs a pool", "list the pools: varve pool list");
    }
    return pool;
  }

  private static void report(Session session, ScrubReport report) {
    List<String> lines = new ArrayList<>();
    for (PoolScrub pool : report.pools()) {
      List<String> parts =
          new ArrayList<>(List.of(Count.of(pool.verified(), "file") + " verified"));
      if (pool.added() > 0) {
        parts.add(pool.added() + " checksummed for the first time");
      }
      if (!pool.repaired().isEmpty()) {
        parts.add(pool.repaired().size() + " repaired");
      }
      if (!pool.damage().isEmpty()) {
        parts.add(pool.damage().size() + " damaged");
      } else if (pool.verified() > 0 && pool.repaired().isEmpty() && pool.problems().isEmpty()) {
        parts.add("no damage");
      }
      lines.add("pool %s: %s".formatted(pool.pool(), String.join(", ", parts)));
      pool.repaired().forEach(file -> describe(session, "+ repaired", file, lines));
      pool.problems().forEach(problem -> lines.add("  ! " + problem));
      damage(session, pool.pool(), pool.damage(), lines);
    }
    report
        .uncoveredPools()
        .forEach(pool ->
            lines.add("pool %s: not scrubbed; external storage has no checksums".formatted(pool)));
    session.answer(
        report, lines.isEmpty() ? List.of("there are no pools: varve pool create") : lines);
  }

  private static void damage(
      Session session, String pool, List<DamagedFile> damage, List<String> lines) {
    damage.forEach(file -> describe(session, "!", file, lines));
    damage.stream()
        .filter(DamagedFile::modified)
        .map(DamagedFile::cure)
        .distinct()
        .forEach(cure -> lines.add("  cure: " + Problems.cure(cure)));
    if (!damage.stream().allMatch(DamagedFile::modified)) {
      lines.add(
          "  cure: repair it from a replica or backup: varve scrub %s --repair --damaged"
              .formatted(pool));
      lines.add("        or keep the data as it is: varve scrub %s --accept".formatted(pool));
    }
  }

  private static void describe(Session session, String mark, DamagedFile file, List<String> lines) {
    String cause = file.modified() ? "another program has changed it; " : "";
    lines.add("  %s %s: %s%s".formatted(mark, file.file(), cause, file.problem()));
    for (DamagedFile.Affected each : file.affected()) {
      String ranges =
          each.ranges().stream()
              .limit(SHOWN_RANGES)
              .map(range -> session.size(range.length()) + " at offset " + range.offset())
              .collect(Collectors.joining(", "));
      int more = each.ranges().size() - SHOWN_RANGES;
      lines.add(
          "      "
              + each.subject()
              + (ranges.isEmpty() ? "" : ": " + ranges)
              + (more > 0 ? ", and %d more (--json lists all)".formatted(more) : ""));
    }
  }

  private static void status(Session session, List<ScrubStatus> pools) {
    List<String> lines = new ArrayList<>();
    for (ScrubStatus pool : pools) {
      lines.add(
          "pool %s: %s with checksums, %d without any yet"
              .formatted(
                  pool.pool(),
                  Count.of(pool.coveredLayers(), "frozen layer"),
                  pool.pendingLayers()));
      if (pool.verifiedSince() != null) {
        lines.add(
            "  all checksums computed or verified since " + session.time(pool.verifiedSince()));
      }
      lines.add("  " + schedule(session, pool));
      damage(session, pool.pool(), pool.damage(), lines);
    }
    session.answer(
        pools, lines.isEmpty() ? List.of("there are no pools on virtual storage") : lines);
    if (pools.stream().anyMatch(pool -> !pool.damage().isEmpty())) {
      session.exitWith(ExitCode.ERROR);
    }
  }

  private static String schedule(Session session, ScrubStatus pool) {
    Long limit = pool.rate();
    return pool.every() == null
        ? "no scrub is scheduled"
        : "upkeep scrubs it every "
            + pool.every()
            + (limit == null || limit == 0 ? "" : " at " + session.size(limit) + "/s")
            + (pool.repair() ? ", and repairs it" : "");
  }

  private static void accept(Session session, String pool, @Nullable String disk)
      throws IOException {
    if (!session.confirmed(
        "Keeps the damaged or changed data as it is. It cannot be repaired afterwards.")) {
      return;
    }
    AcceptedDamage result = session.call(ScrubOperations.ACCEPT, new AcceptDamage(pool, disk));
    List<String> lines = new ArrayList<>();
    lines.add(
        "pool %s: %s got new checksums"
            .formatted(pool, Count.of(result.accepted().size(), "file")));
    result.accepted().forEach(file -> describe(session, "accepted", file, lines));
    result.remaining().forEach(file -> describe(session, "!", file, lines));
    if (!result.remaining().isEmpty()) {
      lines.add("  cure: rebuild the file: varve scrub %s --repair --damaged".formatted(pool));
    }
    session.answer(result, lines);
  }
}
