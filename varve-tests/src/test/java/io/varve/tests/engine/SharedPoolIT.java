// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.model.DoctorReport.Kind;
import io.varve.engine.model.DoctorSpec;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.SeededTest;
import io.varve.tests.engine.SharedTroubles.Cure;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

/// Three programs with homes of their own work at the same time on a pool of hundreds of disks and
/// snapshots, and are killed now and then. Before each part something happens to the pool that
/// Varve did not do ([SharedTroubles]). After it every state that was not deleted reads as it did.
///
/// `-Dvarve.iterations=N` runs it N times, and each time longer.
@Tag("slow")
class SharedPoolIT {
  private static final boolean LONG = !System.getProperty("varve.iterations", "").isBlank();
  private static final int PROGRAMS = 3;

  /// Overlays of others.
  private static final Set<Kind> HARMLESS = Set.of(Kind.FOREIGN_LAYER);

  /// The others run in this process: they start at once, and die at steps of the journal alone.
  private static final int PROCESSES = 1;

  private static final int PARTS = LONG ? 12 : 2;
  private static final int COMMANDS = 30;
  private static final int FIRST_NODES = 200;
  private static final int MOST_NODES = 300;

  @SeededTest(1)
  void noStateIsLostOrSilentlyDifferent(
      RandomGenerator random, @TempDir(factory = MemoryFolder.class) Path root) throws Exception {
    List<SharedWorker> workers = new ArrayList<>();
    try (SharedPool pool = new SharedPool(root.resolve("judge"), root.resolve("pool"));
        ExecutorService threads = Executors.newFixedThreadPool(PROGRAMS)) {
      for (int i = 0; i < PROGRAMS; i++) {
        RandomGenerator own = new Random(random.nextLong());
        workers.add(
            new SharedWorker(pool, root.resolve("home" + i), own, MOST_NODES, i < PROCESSES));
      }
      SharedTroubles troubles = new SharedTroubles(pool, random, root.resolve("beside"));
      try {
        workers.getFirst().fill(new PoolProgram(pool.varve()), FIRST_NODES);
        for (int part = 0; part < PARTS; part++) {
          Cure cure = troubles.next(workers.get(random.nextInt(PROGRAMS)));
          List<Future<?>> running = work(pool, workers, threads, random, cure != Cure.NONE);
          if (cure == Cure.NONE && (LONG || part == 0)) {
            troubles.requireCopyAtWork(Map.copyOf(pool.disks()));
          }
          for (Future<?> each : running) {
            each.get();
          }
          cure.run();
          judge(pool, workers, cure != Cure.NONE);
          troubles.requireOverlays();
        }
      } catch (Exception | AssertionError e) {
        throw new AssertionError(text(workers, troubles) + "\n" + e, e);
      } finally {
        for (SharedWorker worker : workers) {
          worker.close();
        }
      }
    }
  }

  /// @param disturbed something is missing in the pool, so that verbs may be refused
  private static List<Future<?>> work(
      SharedPool pool,
      List<SharedWorker> workers,
      ExecutorService threads,
      RandomGenerator random,
      boolean disturbed) {
    List<String> disks = new ArrayList<>(pool.disks().keySet());
    Collections.sort(disks);
    Collections.shuffle(disks, new Random(random.nextLong()));
    List<Future<?>> running = new ArrayList<>();
    for (int i = 0; i < workers.size(); i++) {
      SharedWorker worker = workers.get(i);
      int share = disks.size() / workers.size();
      worker.take(disks.subList(i * share, (i + 1) * share), disturbed);
      running.add(
          threads.submit(() -> {
            worker.work(COMMANDS);
            return null;
          }));
    }
    return running;
  }

  private static void judge(SharedPool pool, List<SharedWorker> workers, boolean disturbed)
      throws IOException {
    workers.forEach(SharedWorker::settle);
    if (disturbed) {
      pool.dropReturned();
    }
    assertThat(pool.differences()).as("states that are not as they were").isEmpty();
    pool.varve().pools().collect(PoolProgram.POOL, false);
    DoctorSpec spec = new DoctorSpec(true, true);
    assertThat(pool.varve().upkeep().doctor(PoolProgram.POOL, spec).ailments())
        .as("what the doctor cannot mend")
        .allMatch(each -> each.mended() || HARMLESS.contains(each.kind()));
  }

  private static String text(List<SharedWorker> workers, SharedTroubles troubles) {
    return workers.stream()
            .map(each -> each.home().getFileName() + "\n  " + String.join("\n  ", each.log()))
            .collect(Collectors.joining("\n"))
        + "\n"
        + String.join("\n", troubles.log());
  }
}
