// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.JobState;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.HeldDisk;
import io.varve.engine.view.Internals;
import io.varve.server.client.ServeLink;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/// What keeps a job from harming a client. Each test holds a flatten at the moment that matters.
@Tag("interop")
class JobSafeguardsIT {
  @TempDir Path folder;
  private ServerBed bed;
  private String job;
  private final CompletableFuture<Boolean> held = new CompletableFuture<>();
  private final CompletableFuture<Boolean> released = new CompletableFuture<>();
  private volatile CompletableFuture<Void> run = CompletableFuture.completedFuture(null);

  @BeforeEach
  void start() throws IOException {
    bed = new ServerBed(folder).withDisk("a", 1 << 20);
    bed.end();
    bed.verbs.data().write(at("a"), 0, new ByteArrayInputStream(new byte[] {1}), 1);
    bed.verbs.snapshots().create(at("a"), "base", SnapshotKindChoice.AUTO);
    bed.verbs.clones().fast(at("a@base"), "c");
    job = bed.verbs.clones().flatten(at("c")).toString();
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private EngineConfig config() {
    return EngineConfig.of(bed.home, SqliteCatalog.open(bed.home.resolve("catalog.db")));
  }

  private static StepHook before(String wanted, Runnable action) {
    return (verb, step) -> {
      if (verb.equals("flatten") && step.equals(wanted)) {
        action.run();
      }
    };
  }

  private void hold() {
    held.complete(true);
    released.join();
  }

  private void release() {
    released.complete(true);
    run.join();
  }

  private void whileHeld(Runnable jobs, Executable client) throws Throwable {
    run = CompletableFuture.runAsync(jobs, Thread.ofPlatform()::start);
    try {
      held.get(20, TimeUnit.SECONDS);
      client.execute();
      assertThat(released).as("the client has waited for the job").isDone();
    } finally {
      release();
    }
  }

  /// The jobs of closed disks run at the second look.
  private static void runJobs(DiskServer server) {
    server.runJobs(System.err::println);
    server.runJobs(System.err::println);
  }

  @Test
  void aClientWaitsForAJobLongerThanAVerbDoes() throws Throwable {
    AtomicInteger pauses = new AtomicInteger();
    // A verb would give up after four pauses.
    EngineConfig config =
        config()
            .withLockWait(Duration.ofMillis(100))
            .withSteps(before("move", this::hold))
            .withPause(_ -> {
              if (pauses.incrementAndGet() == 10) {
                release();
              }
            });
    try (Varve engine = Varve.open(config);
        DiskServer server = bed.serving(engine, "p/c")) {
      whileHeld(
          () -> runJobs(server),
          () -> {
            try (NbdShell client = new NbdShell(bed.uri("p/c"))) {
              client.run("read -P 1 0 1");
            }
          });
    }
  }

  @Test
  void anOpenWaitsForAJobThatHasNotNotedItsLayerYet() throws Throwable {
    AtomicBoolean claimed = new AtomicBoolean();
    // No step lies between the claim and the note, but a look at the clock does.
    InstantSource clock =
        () -> {
          if (claimed.get()) {
            hold();
          }
          return Instant.now();
        };
    try (Varve runner =
            Varve.open(
                config().withClock(clock).withSteps(before("claim", () -> claimed.set(true))));
        Varve opener = Varve.open(config().withPause(_ -> release()))) {
      whileHeld(
          () -> runner.jobs().run(job),
          () -> Internals.of(opener).diskHost().open(at("c"), claim()).close());
    }
  }

  private DiskHost.Claim claim() {
    return new DiskHost.Claim(ServeLink.address(bed.sockets), "nbd", ClientProcess.UNKNOWN);
  }

  @Test
  void aFamilyWithAnAwaitedClientIsLeftAlone() throws IOException {
    // The server cannot reopen the awaited disk while it is held here.
    HeldDisk awaited = Internals.of(bed.verbs).diskHost().open(at("a"), claim());
    try (DiskServer server = bed.serving("p/c")) {
      runJobs(server);
      assertThat(bed.verbs.jobs().show(job).state()).isEqualTo(JobState.QUEUED);
      Internals.of(bed.verbs).diskHost().attachments().release(awaited.attachment());
      awaited.close();
      runJobs(server);
      assertThat(bed.verbs.jobs().show(job).state()).isEqualTo(JobState.DONE);
    }
  }

  /// The server samples its disks before it runs their jobs, and so can miss a whole connection.
  @Test
  void aJobIsRetriedAsSoonAsTheClientThatBlockedItHasLeft() {
    DiskHost host = Internals.of(bed.verbs).diskHost();
    Runnable round = () -> host.runJobs(_ -> DiskHost.Use.RESTING, System.err::println);
    round.run();
    try (HeldDisk client = host.open(at("c"), claim())) {
      round.run();
      round.run();
      round.run();
      assertThat(bed.verbs.jobs().show(job).state()).isEqualTo(JobState.WAITING);
      Internals.of(bed.verbs).diskHost().attachments().release(client.attachment());
    }
    round.run();
    round.run();
    assertThat(bed.verbs.jobs().show(job).state()).isEqualTo(JobState.DONE);
  }

  @Test
  void aFlattenFlushesBeforeItDropsTheBase() throws Throwable {
    String alone =
        "json:{'driver':'qcow2','backing':null,'file':{'driver':'file','filename':'%s'}}"
            .formatted(bed.verbs.disks().path(at("c")));
    try (Varve runner = bed.engine(before("commit", this::hold))) {
      whileHeld(
          () -> runner.jobs().run(job),
          () -> {
            // The index reaches the file by a flush alone.
            ToolRun.of(List.of("qemu-io", "-r", "-U", "-c", "read -P 1 0 1", alone)).ok();
            release();
          });
    }
  }
}
