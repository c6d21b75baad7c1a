// SPDX-License-Identifier: Apache-2.0
package io.varve.engine;

import static io.varve.engine.StaleWriterScenarios.BLOCK;
import static io.varve.engine.StaleWriterScenarios.DISK;
import static io.varve.engine.TestBed.POOL;
import static io.varve.engine.TestBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.StaleWriterScenarios.Scenario;
import io.varve.engine.internal.Engine;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.SnapshotKind;
import io.varve.testkit.Effort;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.io.TempDir;

/// Suspends every operation wherever no check protects it: at each step, after each confirmation of
/// a lock, before each use of a work folder, and while it copies. Its locks pass to another engine
/// ([Eviction]), which recovers and acknowledges new changes. Then the operation resumes, and must
/// not change a single file.
@Tag("slow")
class StaleWriterTest {
  private static final String ON_PURPOSE = "fails on purpose";

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  /// The operations whose intents were in the journal when a process was suspended.
  private final Set<String> suspendedOperations = new TreeSet<>();

  /// The kinds of job that were suspended while they moved data.
  private final Set<String> suspendedCopies = new TreeSet<>();

  @TestFactory
  Stream<DynamicTest> aProcessThatLostItsLocksChangesNothing() {
    return Stream.concat(
        StaleWriterScenarios.all().stream()
            .map(each -> DynamicTest.dynamicTest(each.name(), () -> suspendEverywhere(each))),
        Stream.of(DynamicTest.dynamicTest("all operations and jobs", this::assertAllCovered)));
  }

  private void assertAllCovered() {
    try (TestBed bed = new TestBed(folder.resolve("empty"))) {
      Engine engine = new Engine(MetadataLogs.context(bed.config));
      // Only 0.3.0 has written this intent.
      suspendedOperations.add("vm-group-change");
      assertThat(suspendedOperations).containsAll(engine.journal().registered());
      assertThat(suspendedCopies).containsAll(engine.jobRunner().registered());
    }
  }

  private void suspendEverywhere(Scenario scenario) throws IOException {
    Map<String, ByteBuffer> before = new Trial(scenario, -1).skip();
    Trial undisturbed = new Trial(scenario, -1);
    Map<String, ByteBuffer> after = undisturbed.runUndisturbed();
    List<Integer> positions = select(undisturbed.trace);
    assertThat(positions).isNotEmpty();
    for (int position : positions) {
      Trial trial = new Trial(scenario, position);
      try {
        trial.run();
        assertNothingLost(before, trial.recovered, after);
      } catch (AssertionError | RuntimeException e) {
        throw new AssertionError(
            "%s, suspended at position %d (%s): %s".formatted(scenario, position, trial.where, e),
            e);
      }
    }
  }

  /// A position of an undisturbed run, with the files as they are there.
  private record Position(int step, Map<String, String> files) {}

  /// If no file changes between two positions, the first adds little: the operation fails at the
  /// second. So the full tier takes the last position of each step, and the release tier also the
  /// last one before each change.
  private static List<Integer> select(List<Position> trace) {
    boolean all = Integer.getInteger("varve.iterations") != null;
    return IntStream.range(0, trace.size())
        .filter(i -> all || i + 1 == trace.size() || differ(trace.get(i), trace.get(i + 1)))
        .boxed()
        .toList();
  }

  private static boolean differ(Position one, Position next) {
    return Effort.isExhaustive() ? !one.equals(next) : one.step() != next.step();
  }

  /// Each disk and snapshot is as it was before the operation or after it.
  private static void assertNothingLost(
      Map<String, ByteBuffer> before,
      Map<String, ByteBuffer> recovered,
      Map<String, ByteBuffer> after) {
    assertThat(recovered.keySet())
        .containsAll(before.keySet().stream().filter(after::containsKey).toList());
    assertThat(recovered).hasSizeGreaterThanOrEqualTo(Math.min(before.size(), after.size()));
    assertThat(PoolContents.differences(before, recovered))
        .as("neither as before nor as after")
        .noneMatch(
            name -> recovered.containsKey(name) && !recovered.get(name).equals(after.get(name)));
  }

  /// One run of a scenario, suspended at one position.
  private final class Trial implements StepHook, Fence.Observer, ProgressListener, AutoCloseable {
    private final Path root = Files.createTempDirectory(folder, "trial");
    private final TestBed bed = new TestBed(root).withPool();
    private final StaleWriterScenarios pool = new StaleWriterScenarios(bed, root);
    private final PoolContents contents = new PoolContents(bed);
    private final Consumer<Varve> operation;
    private final Thread caller = Thread.currentThread();
    private final int suspendAt;

    private final List<Position> trace = new ArrayList<>();
    private int positions;
    private int steps;

    private boolean lostPoolLock;
    private String step = "start";
    private String where = "not reached";
    private @Nullable Throwable successorFailure;
    private Map<String, ByteBuffer> recovered = Map.of();
    private Map<String, ByteBuffer> acknowledged = Map.of();
    private Map<String, String> files = Map.of();

    Trial(Scenario scenario, int suspendAt) throws IOException {
      this.suspendAt = suspendAt;

      this.operation = scenario.preparation().prepare(pool);
    }

    @Override
    public synchronized void before(String verb, String name) {
      step = verb + ":" + name;
      steps++;
      // The confirmation that precedes this call belongs to the new step.
      if (!trace.isEmpty()) {
        trace.add(new Position(steps, trace.removeLast().files()));
      }
      if (pool.failsAt(name)) {
        throw new IllegalStateException(ON_PURPOSE);
      }
    }

    @Override
    public synchronized void progress(String phase, long done, long total) {
      if (positions == suspendAt && done > 0 && done < total) {
        suspendedCopies.add(phase);
      }
      unchecked("progress of " + phase);
      steps++;
    }

    @Override
    public void warning(String message) {}

    @Override
    public synchronized void unchecked(String position) {
      if (Thread.holdsLock(bed.config.catalog())) {
        // The catalog's lock is local to the host, and never passes on.
        return;
      }
      if (suspendAt < 0) {
        awaitOtherThreads();
        trace.add(new Position(steps, PoolContents.ofFiles(root)));
      } else if (positions++ == suspendAt) {
        where = position + " after " + step;
        awaitOtherThreads();
        successorFailure =
            CompletableFuture.runAsync(this::takeOver, task -> new Thread(task).start())
                .orTimeout(1, TimeUnit.MINUTES)
                .handle((_, failure) -> failure)
                .join();
      }
    }

    /// An operation on several disks has several threads. Each stops at its next position.
    private void awaitOtherThreads() {
      for (Thread thread : Thread.getAllStackTraces().keySet()) {
        boolean works = thread == caller || thread.getName().equals("varve-together");
        while (works
            && thread != Thread.currentThread()
            && thread.getState() == Thread.State.RUNNABLE) {
          LockSupport.parkNanos(100_000);
        }
      }
    }

    private @Nullable VarveException operate() {
      try (Varve stale = Varve.open(bed.config.withSteps(this).withProgress(this))) {
        operation.accept(stale);
        return null;
      } catch (VarveException e) {
        return e;
      }
    }

    /// Returns the contents after the operation has succeeded.
    Map<String, ByteBuffer> runUndisturbed() throws IOException {
      VarveException failure = operate();
      if (failure != null) {
        assertThat(failure).hasMessageContaining(ON_PURPOSE);
        operation.accept(bed.varve);
      }
      return skip();
    }

    /// Returns the contents without running the operation.
    Map<String, ByteBuffer> skip() throws IOException {
      try (Trial _ = this) {
        pool.stopVm();
        return recover();
      }
    }

    void run() throws IOException {
      try (Trial _ = this) {
        VarveException failure = operate();
        pool.stopVm();
        if (successorFailure != null) {
          throw new AssertionError("the successor failed: " + successorFailure, successorFailure);
        }
        assertThat(files).as("suspended").isNotEmpty();
        assertThat(PoolContents.differences(files, PoolContents.ofFiles(root)))
            .as("files that it changed, other than by removing its own work folder")
            .allMatch(name -> name.startsWith("pool/work/") && Files.notExists(root.resolve(name)));
        if (failure != null && lostPoolLock && failure.code() != ProblemCode.LOCK_LOST) {
          throw new AssertionError("unclear error: " + failure, failure);
        }
        assertThat(bed.runJobs()).allMatch(job -> job.state() == JobState.DONE);
        assertHealthy();
        assertThat(PoolContents.differences(acknowledged, contents.ofDisks()))
            .as("acknowledged data that changed")
            .isEmpty();
      }
    }

    private void takeOver() {
      try {
        pool.stopVm();
        List<Path> evicted = Eviction.evict(root);
        assertThat(evicted).as("locks").isNotEmpty();
        lostPoolLock = evicted.stream().anyMatch(file -> file.toString().endsWith(".lock"));
        contents.intents().forEach(suspendedOperations::add);
        recovered = recover();
        acknowledged = changeEveryDisk(recovered);
        files = PoolContents.ofFiles(root);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }

    /// Recovers as ordinary commands do. A new disk completes those that were being created.
    private Map<String, ByteBuffer> recover() {
      if (pool.isDamaged()) {
        bed.varve.upkeep().doctor(POOL, new DoctorSpec(true, false));
      }
      contents.pools().forEach(name -> bed.varve.disks().create(name, PoolContents.IGNORED, DISK));
      if (contents.intents().anyMatch("vm-revert"::equals)) {
        bed.varve.vms().recover();
      }
      if (contents.intents().anyMatch("vm-group-revert"::equals)) {
        // Only a repeat completes it.
        operation.accept(bed.varve);
      }
      for (String disk : contents.disks()) {
        try {
          bed.varve.disks().finish(at(disk));
        } catch (NotFoundException e) {
          assertThat(contents.disks()).as("recovery deleted it").doesNotContain(disk);
        }
      }
      return contents.ofDisks();
    }

    /// Writes, takes a snapshot, holds it and writes again. Returns the expected contents.
    private Map<String, ByteBuffer> changeEveryDisk(Map<String, ByteBuffer> before) {
      Map<String, ByteBuffer> expected = new TreeMap<>(before);
      for (String disk : contents.disks()) {
        String snapshot = disk + "@successor";
        expected.put(snapshot, write(disk, before.get(disk), 2));
        if (bed.varve.snapshots().create(at(disk), "successor", pool.kind()).kind()
            == SnapshotKind.STORAGE) {
          bed.varve.snapshots().hold(at(snapshot), "successor", "");
          expected.put(PoolContents.HOLD + snapshot, ByteBuffer.allocate(0));
        }
        expected.put(disk, write(disk, expected.get(snapshot), 0));
      }
      return expected;
    }

    private ByteBuffer write(String disk, ByteBuffer before, int block) {
      bed.write(disk, (long) block * BLOCK, 0x50, BLOCK);
      byte[] after = new byte[before.remaining()];
      before.get(0, after);
      Arrays.fill(after, block * BLOCK, (block + 1) * BLOCK, (byte) 0x50);
      return ByteBuffer.wrap(after);
    }

    /// The eviction is a crash for the layers that were open, and may leak clusters.
    private void assertHealthy() {
      for (String name : contents.pools()) {
        assertThat(bed.varve.upkeep().doctor(name, new DoctorSpec(false, true)).ailments())
            .allMatch(found -> found.kind() == DoctorReport.Kind.LEAKS);
      }
    }

    @Override
    public void close() throws IOException {
      pool.stopVm();
      bed.close();
      try (Stream<Path> all = Files.walk(root)) {
        for (Path each : all.sorted(Comparator.reverseOrder()).toList()) {
          Files.delete(each);
        }
      }
    }
  }
}
