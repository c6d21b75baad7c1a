// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.engine;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.testkit.ThreeHosts;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/// The program that [StaleHostIT] runs on each host. Every [Case] has a pool of its own.
final class StaleHost {
  static final String SUSPENDED = "suspended";
  static final int BLOCK = 64 << 10;
  private static final DiskAddress DISK = DiskAddress.parse("a");
  static final DiskAddress SNAPSHOT = DiskAddress.parse("a@s");

  private StaleHost() {}

  enum Case {
    MERGE_BEFORE_RENAME("rename", "replace", StaleHost::merge),
    MERGE_BEFORE_HEADER("switch", "", StaleHost::merge),
    MERGE_BEFORE_COPY("move", "", StaleHost::merge),
    SNAPSHOT_BEFORE_FREEZE("freeze", "", varve -> take(varve, "stale")),
    SNAPSHOT_BEFORE_COMMIT("commit", "confirmed", varve -> take(varve, "stale")),
    REVERT_BEFORE_OVERLAY(
        "overlay", "publish", varve -> varve.snapshots().revertAndDiscard(SNAPSHOT)),
    CLONE_BEFORE_PUBLISH("publish", "publish", varve -> varve.clones().fast(SNAPSHOT, "b"));

    private final String step;

    /// Where it is suspended within the step, as a [Fence.Observer] hears it; empty for its start.
    private final String position;

    private final Consumer<Varve> operation;

    Case(String step, String position, Consumer<Varve> operation) {
      this.step = step;
      this.position = position;
      this.operation = operation;
    }

    Path pool() {
      return ThreeHosts.MOUNT.resolve(name());
    }
  }

  private static final class Suspension implements StepHook, Fence.Observer {
    private final Case which;
    private final CompletableFuture<Boolean> resumed;
    private final CompletableFuture<Boolean> reached = new CompletableFuture<>();
    private boolean inStep;

    Suspension(Case which, CompletableFuture<Boolean> resumed) {
      this.which = which;
      this.resumed = resumed;
    }

    @Override
    public void before(String verb, String step) {
      inStep = step.equals(which.step);
      unchecked("");
    }

    @Override
    public void unchecked(String position) {
      if (inStep && position.equals(which.position)) {
        reached.complete(true);
        resumed.join();
      }
    }
  }

  public static void main(String[] arguments) throws IOException {
    switch (arguments[0]) {
      case "operate" -> operate();
      case "take-over" -> takeOver();
      default -> verify();
    }
    System.exit(0);
  }

  private static EngineConfig config(Case which) throws IOException {
    Path home = Files.createDirectories(Path.of(System.getenv("VARVE_HOME"), which.name()));
    return EngineConfig.of(home, new MemoryCatalog());
  }

  /// Suspends all operations, resumes them when standard input ends, and prints how each ended.
  private static void operate() throws IOException {
    CompletableFuture<Boolean> resumed = new CompletableFuture<>();
    List<CompletableFuture<String>> outcomes = new ArrayList<>();
    for (Case which : Case.values()) {
      EngineConfig config = config(which);
      try (Varve varve = Varve.open(config)) {
        varve.pools().create(PoolSpec.virtual("p", which.pool()));
        varve.disks().create("p", "a", DiskSpec.of(64L * BLOCK));
        write(varve, 0, 32, 1);
        take(varve, "s");
        write(varve, 1, 1, 2);
      }
      Suspension suspension = new Suspension(which, resumed);
      CompletableFuture<String> outcome =
          CompletableFuture.supplyAsync(
              () -> run(which, config.withSteps(suspension)),
              task -> Thread.ofPlatform().daemon().start(task));
      outcomes.add(outcome);
      assertThat(CompletableFuture.anyOf(suspension.reached, outcome).join()).isEqualTo(true);
    }
    System.out.println(SUSPENDED);
    System.in.readAllBytes();
    resumed.complete(true);
    outcomes.forEach(outcome -> System.out.println(outcome.join()));
  }

  private static String run(Case which, EngineConfig config) {
    try (Varve varve = Varve.open(config)) {
      which.operation.accept(varve);
      return which + " succeeded";
    } catch (VarveException e) {
      e.printStackTrace();
      return which + " " + e.code();
    }
  }

  private static void takeOver() throws IOException {
    for (Case which : Case.values()) {
      try (Varve varve = Varve.open(config(which))) {
        varve.pools().rescan(which.pool());
        write(varve, 2, 1, 3);
        take(varve, "successor");
        varve.snapshots().hold(DiskAddress.parse("a@successor"), "host 2", "");
        write(varve, 3, 1, 4);
      }
    }
  }

  /// The rescan also reveals a stale layer that the metadata log does not list.
  private static void verify() throws IOException {
    for (Case which : Case.values()) {
      try (Varve varve = Varve.open(config(which))) {
        assertThat(varve.pools().rescan(which.pool()).findings()).as("%s", which).isEmpty();
        assertThat(blocks(varve, "a")).as("%s", which).containsExactly(1, 2, 3, 4, 1);
        assertThat(blocks(varve, "a@successor")).as("%s", which).containsExactly(1, 2, 3, 1, 1);
        assertThat(varve.snapshots().holds(DISK)).as("%s", which).hasSize(1);
        assertThat(varve.disks().list(null)).as("%s", which).hasSize(1);
        varve.jobs().runAll(null);
        assertThat(varve.upkeep().doctor("p", new DoctorSpec(false, true)).ailments()).isEmpty();
      }
    }
  }

  private static void merge(Varve varve) {
    assertThat(varve.jobs().runWith(varve.snapshots().delete(SNAPSHOT).jobs()))
        .singleElement()
        .matches(job -> job.state() == JobState.DONE);
  }

  static void take(Varve varve, String name) {
    varve.snapshots().create(DISK, name, SnapshotKindChoice.AUTO);
  }

  static void write(Varve varve, int block, int blocks, int value) {
    byte[] bytes = new byte[blocks * BLOCK];
    Arrays.fill(bytes, (byte) value);
    varve.data().write(DISK, (long) block * BLOCK, new ByteArrayInputStream(bytes), bytes.length);
  }

  static int[] blocks(Varve varve, String address) {
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    int[] values = new int[5];
    varve.data().read(DiskAddress.parse(address), 0, (long) values.length * BLOCK, out);
    byte[] bytes = out.toByteArray();
    Arrays.setAll(values, block -> bytes[block * BLOCK]);
    return values;
  }
}
