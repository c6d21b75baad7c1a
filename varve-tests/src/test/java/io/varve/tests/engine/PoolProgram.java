// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.RescanSpec;
import io.varve.engine.model.SnapshotKindChoice;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/// One of the programs that share a pool in [SharedPoolIT]. It has a home of its own, takes a
/// command from each line of standard input, and may end in the midst of one, as if it was killed.
///
/// A command is `STEPS VERB WORD...`: with STEPS of 0 or more the program ends before that step of
/// the journal. The answer is `ok TEXT`, or `no CODE MESSAGE` where Varve refused.
final class PoolProgram {
  static final String POOL = "p";
  static final String READY = "ready";
  static final int KILLED = 9;

  private static final Duration GRACE = Duration.ofDays(1);

  /// A busy machine is no fault.
  private static final Duration PATIENCE = Duration.ofMinutes(2);

  private final Varve varve;

  PoolProgram(Varve varve) {
    this.varve = varve;
  }

  /// @param args the folders of the home and of the pool
  public static void main(String[] args) throws IOException {
    AtomicInteger left = new AtomicInteger(SharedProgram.NEVER);
    StepHook hook =
        (_, _) -> {
          if (left.getAndDecrement() == 0) {
            Runtime.getRuntime().halt(KILLED);
          }
        };
    BufferedReader in =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (Varve varve = open(Path.of(args[0]), Path.of(args[1]), hook)) {
      PoolProgram program = new PoolProgram(varve);
      answer(READY);
      for (String line = in.readLine(); line != null; line = in.readLine()) {
        int steps = line.indexOf(' ');
        left.set(Integer.parseInt(line.substring(0, steps)));
        answer(program.answerTo(line.substring(steps + 1)));
      }
    }
  }

  /// A home that does not know the pool yet gets to know it; the first one makes it. A folder that
  /// is there and is no pool is external storage.
  static Varve open(Path home, Path place, StepHook hook) {
    EngineConfig config =
        EngineConfig.of(home, SqliteCatalog.open(home.resolve("catalog.db")))
            .withLockWait(PATIENCE)
            .withSteps(hook);
    Varve varve = Varve.open(config);
    if (!Files.exists(place)) {
      varve.pools().create(PoolSpec.virtual(POOL, place));
    } else if (varve.pools().list().isEmpty()) {
      if (Files.exists(place.resolve("varve-pool.json"))) {
        varve.pools().rescan(place);
      } else {
        varve.pools().create(PoolSpec.external(POOL, place));
        varve.pools().rescan(POOL, RescanSpec.REFUSE);
      }
    }
    return varve;
  }

  /// In one call, so that nothing of it waits in a buffer of this program.
  private static void answer(String line) throws IOException {
    OutputStream out = System.out;
    out.write((line + "\n").getBytes(StandardCharsets.UTF_8));
    out.flush();
  }

  /// One line, because the caller would take a second one as the answer to its next command.
  String answerTo(String command) {
    List<String> words = Arrays.asList(command.split(" "));
    try {
      return "ok " + take(words.getFirst(), words.subList(1, words.size())).replace('\n', ' ');
    } catch (VarveException e) {
      return "no " + e.code() + " " + String.valueOf(e.getMessage()).replace('\n', ' ');
    }
  }

  private String take(String verb, List<String> words) {
    return switch (verb) {
      case "jobs" -> jobs(varve.jobs().runAll(POOL));
      case "collect" -> varve.pools().collect(POOL, false).toString();
      case "compact" -> varve.pools().compact(POOL, false).toString();
      case "rescan" -> varve.pools().rescan(POOL, RescanSpec.REFUSE).findings().toString();
      case "doctor" -> varve.upkeep().doctor(POOL, new DoctorSpec(true, false)).toString();
      case "look" -> Integer.toString(varve.disks().list(POOL).size());
      default -> onDisk(verb, DiskAddress.disk(POOL, words.getFirst()), words);
    };
  }

  /// What did not end well is told by its reason.
  private static String jobs(List<JobView> jobs) {
    return jobs.stream().map(job -> job.state() + ":" + job.reason()).toList().toString();
  }

  private String onDisk(String verb, DiskAddress disk, List<String> words) {
    switch (verb) {
      case "create" ->
          varve
              .disks()
              .create(
                  POOL,
                  words.get(0),
                  DiskSpec.of((long) number(words, 1) * PoolStates.BLOCK)
                      .withClusterSize(number(words, 2)));
      case "write" -> {
        byte[] data = PoolStates.blocks(number(words, 2), number(words, 3));
        varve
            .data()
            .write(
                disk,
                (long) number(words, 1) * PoolStates.BLOCK,
                new ByteArrayInputStream(data),
                data.length);
      }
      case "snapshot" -> varve.snapshots().create(disk, words.get(1), SnapshotKindChoice.AUTO);
      case "revert" -> {
        if (words.size() > 2) {
          varve.snapshots().revert(disk.at(words.get(1)), words.get(2));
        } else {
          varve.snapshots().revertAndDiscard(disk.at(words.get(1)));
        }
      }
      case "unsnapshot" ->
          varve.snapshots().delete(words.stream().skip(1).map(disk::at).toList(), Duration.ZERO);
      case "forget" -> varve.snapshots().delete(List.of(disk.at(words.get(1))), GRACE);
      case "remember" -> varve.snapshots().undelete(disk.at(words.get(1)), null);
      case "resize" -> varve.disks().resize(disk, (long) number(words, 1) * PoolStates.BLOCK, true);
      case "base" -> {
        return String.valueOf(varve.disks().show(disk).clonedFrom());
      }
      case "promote" -> varve.clones().promote(disk);
      case "delete" -> varve.disks().delete(disk, true, Duration.ZERO);
      case "withdraw" -> varve.disks().delete(disk, true, GRACE);
      case "restore" -> varve.disks().undelete(disk, null);
      case "clone" -> varve.clones().fast(disk.at(words.get(1)), words.get(2));
      case "copy" -> varve.clones().full(disk.at(words.get(1)), words.get(2), null);
      case "flatten" -> {
        return varve.clones().flatten(disk).toString();
      }
      case "rename" -> varve.disks().rename(disk, words.get(1));
      default -> throw new AssertionError(verb);
    }
    return "";
  }

  private static int number(List<String> words, int at) {
    return Integer.parseInt(words.get(at));
  }
}
