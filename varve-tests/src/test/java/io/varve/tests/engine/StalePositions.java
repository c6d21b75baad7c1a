// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolSpec;
import io.varve.testkit.ThreeHosts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.assertj.core.api.ThrowingConsumer;

/// The program that [StaleNfsHostIT] runs. It suspends operations at every position of a
/// [Fence.Observer], each in a pool of its own.
final class StalePositions {
  private static final Map<String, Consumer<Varve>> OPERATIONS =
      Map.of(
          "snapshot", varve -> StaleHost.take(varve, "stale"),
          "merge", StalePositions::merge,
          "revert", varve -> varve.snapshots().revertAndDiscard(StaleHost.SNAPSHOT),
          "clone", varve -> varve.clones().fast(StaleHost.SNAPSHOT, "b"));

  private static final CompletableFuture<Boolean> RESUMED = new CompletableFuture<>();

  private StalePositions() {}

  private static final class Suspension implements StepHook, Fence.Observer {
    private final AtomicInteger remaining;
    private final CompletableFuture<Boolean> reached = new CompletableFuture<>();

    Suspension(int position) {
      this.remaining = new AtomicInteger(position);
    }

    @Override
    public void before(String verb, String step) {}

    @Override
    public void unchecked(String position) {
      if (remaining.getAndDecrement() <= 0) {
        reached.complete(true);
        RESUMED.join();
      }
    }
  }

  /// A job reports its failure in its state. There is none to run if the successor has done it.
  private static void merge(Varve varve) {
    for (JobView job : varve.jobs().runWith(varve.snapshots().delete(StaleHost.SNAPSHOT).jobs())) {
      if (job.state() != JobState.DONE) {
        throw new IllegalStateException(job.state() + ": " + job.reason());
      }
    }
  }

  public static void main(String[] arguments) throws IOException {
    if (arguments[0].equals("operate")) {
      operate();
    } else {
      takeOver();
    }
    System.exit(0);
  }

  private static EngineConfig config(String pool) throws IOException {
    Path home = Files.createDirectories(Path.of("/run/homes", pool));
    return EngineConfig.of(home, new MemoryCatalog());
  }

  /// Resumes all operations when standard input ends, and prints how each ended.
  private static void operate() throws IOException {
    List<CompletableFuture<String>> outcomes = new CopyOnWriteArrayList<>();
    inParallel(OPERATIONS.keySet(), operation -> suspendAtEachPosition(operation, outcomes));
    System.out.println(StaleHost.SUSPENDED);
    System.in.readAllBytes();
    RESUMED.complete(true);
    outcomes.forEach(outcome -> System.out.println(outcome.join()));
  }

  private static void suspendAtEachPosition(
      String operation, List<CompletableFuture<String>> outcomes) throws IOException {
    for (int position = 0; ; position++) {
      Suspension suspension = new Suspension(position);
      CompletableFuture<String> outcome = start(operation, position, suspension);
      CompletableFuture.anyOf(suspension.reached, outcome).join();
      if (outcome.isDone()) {
        assertThat(outcome.join()).endsWith(" succeeded");
        return;
      }
      outcomes.add(outcome);
    }
  }

  /// The hosts mostly wait for the server.
  private static <T> void inParallel(Collection<T> items, ThrowingConsumer<T> action) {
    try (ExecutorService threads = Executors.newFixedThreadPool(OPERATIONS.size())) {
      items.stream()
          .map(item -> CompletableFuture.runAsync(() -> action.accept(item), threads))
          .toList()
          .forEach(CompletableFuture::join);
    }
  }

  private static CompletableFuture<String> start(
      String operation, int position, Suspension suspension) throws IOException {
    String pool = operation + "-" + position;
    EngineConfig config = config(pool);
    try (Varve varve = Varve.open(config)) {
      varve.pools().create(PoolSpec.virtual("p", ThreeHosts.MOUNT.resolve(pool)));
      varve.disks().create("p", "a", DiskSpec.of(8L * StaleHost.BLOCK));
      StaleHost.write(varve, 0, 5, 1);
      StaleHost.take(varve, "s");
    }
    return CompletableFuture.supplyAsync(
        () -> {
          try (Varve varve = Varve.open(config.withSteps(suspension))) {
            OPERATIONS.get(operation).accept(varve);
            return pool + " succeeded";
          } catch (VarveException e) {
            return pool + " " + e.code();
          } catch (RuntimeException e) {
            return pool + " " + e;
          }
        },
        task -> Thread.ofPlatform().daemon().start(task));
  }

  private static void takeOver() throws IOException {
    try (Stream<Path> pools = Files.list(ThreeHosts.MOUNT)) {
      inParallel(pools.toList(), StalePositions::takeOver);
    }
  }

  private static void takeOver(Path pool) throws IOException {
    try (Varve varve = Varve.open(config(pool.getFileName().toString()))) {
      varve.pools().rescan(pool);
      StaleHost.write(varve, 2, 1, 3);
      StaleHost.take(varve, "successor");
      varve.jobs().runAll(null);
      assertThat(StaleHost.blocks(varve, "a@successor"))
          .as("%s", pool)
          .containsExactly(1, 1, 3, 1, 1);
    }
  }
}
