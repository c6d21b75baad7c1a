// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.access.job;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.fail;

import io.varve.engine.EngineConfig;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.Jobs;
import io.varve.engine.NotFoundException;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.internal.Engine;
import io.varve.engine.internal.store.journal.Args;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.JobWaitException;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.JobWindow;
import io.varve.engine.model.PoolSpec;
import io.varve.image.ImageInUseException;
import io.varve.image.storage.NoSpaceException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The life of a job, with a kind that does what the test says.
final class JobRunnerTest {
  private static final long NOON = Instant.parse("2026-05-01T12:00:00Z").toEpochMilli();
  private static final long MIB = 1 << 20;

  private final AtomicLong time = new AtomicLong(NOON);
  private final AtomicLong ids = new AtomicLong(1);
  private final List<Duration> pauses = new ArrayList<>();
  private JobKind work = fake(_ -> {});
  private Context context;
  private Varve varve;
  private Jobs jobs;
  private JobRunner runner;
  private UUID pool;
  @TempDir Path root;

  private interface Work {
    void run(JobRun run) throws IOException;
  }

  private static JobKind fake(Work work) {
    return new JobKind() {
      @Override
      public String name() {
        return "fake";
      }

      @Override
      public void run(JobRun run) throws IOException {
        work.run(run);
      }
    };
  }

  @BeforeEach
  void open() throws IOException {
    EngineConfig config =
        EngineConfig.of(Files.createDirectories(root.resolve("home")), new MemoryCatalog())
            .withClock(() -> Instant.ofEpochMilli(time.get()))
            .withZone(ZoneOffset.UTC)
            .withIds(() -> new UUID(ids.getAndIncrement() << 32, 0))
            .withPause(length -> {
              pauses.add(length);
              time.addAndGet(length.toMillis());
            });
    varve = Varve.open(config);
    pool = varve.pools().create(PoolSpec.virtual("p", root.resolve("pool"))).id();
    context = MetadataLogs.context(config);
    Engine engine = new Engine(context);
    runner = engine.jobRunner();
    runner.register(fake(run -> work.run(run)));
    jobs = engine.jobs();
  }

  @AfterEach
  void close() {
    varve.close();
  }

  private String queue() {
    UUID id = context.newId();
    context.write(tx ->
        tx.insert(
            JobRow.queued(id, pool, new UUID(5, 5), "fake", "d@s", "key=value\n", time.get())));
    return id.toString();
  }

  @Test
  void runsAJobAndKeepsItsFigures() {
    work =
        fake(run -> {
          assertThat(run.args().text("key")).isEqualTo("value");
          run.plan(3 * MIB, MIB);
          run.moved(2 * MIB);
          run.freed(MIB);
        });
    String id = queue();
    assertThat(jobs.show(id).started()).isNull();
    time.addAndGet(1000);
    var done = jobs.run(id);
    assertThat(done.state()).isEqualTo(JobState.DONE);
    assertThat(done.totalBytes()).isEqualTo(3 * MIB);
    assertThat(done.doneBytes()).isEqualTo(3 * MIB);
    assertThat(done.freedBytes()).isEqualTo(MIB);
    assertThat(done.started()).isEqualTo(Instant.ofEpochMilli(NOON + 1000));
    assertThat(done.ended()).isEqualTo(Instant.ofEpochMilli(NOON + 1000));
    assertThat(jobs.list("p", false)).isEmpty();
    assertThat(jobs.list("p", true)).containsExactly(done);
  }

  @Test
  void aJobIsRunOnceAlsoWhenAskedTwice() {
    List<String> ran = new ArrayList<>();
    work = fake(_ -> ran.add("x"));
    String id = queue();
    jobs.run(id);
    jobs.run(id);
    assertThat(jobs.runAll(null)).isEmpty();
    assertThat(ran).hasSize(1);
  }

  @Test
  @Tag("slow")
  void keepsTheLastThousandThatAreDone() {
    String first = queue();
    jobs.cancel(first);
    varve.disks().create("p", "d", DiskSpec.of(MIB));
    UUID layer = context.read(tx -> tx.layersOfPool(pool)).getFirst().id();
    time.addAndGet(1);
    String leaving = queue();
    runner.change(UUID.fromString(leaving), row -> row.withArgs(EndedJobs.STAYS + "=" + layer));
    jobs.run(leaving);
    for (int i = 0; i < EndedJobs.MOST + 5; i++) {
      time.addAndGet(1);
      queue();
    }
    assertThat(jobs.runAll("p")).hasSize(EndedJobs.MOST + 5);
    time.addAndGet(1);
    String last = queue();
    jobs.runAll("p");
    var left = jobs.list("p", true);
    assertThat(left).hasSize(EndedJobs.MOST + 3);
    assertThat(left.getFirst().id().toString()).isEqualTo(first);
    assertThat(left.get(1).id().toString()).isEqualTo(leaving);
    assertThat(left.getLast().id().toString()).isEqualTo(last);
  }

  @Test
  void runsAllInOrderAndEachOnce() {
    List<String> ran = new ArrayList<>();
    String first = queue();
    time.addAndGet(1);
    String second = queue();
    work =
        fake(run -> {
          ran.add(run.row().id().toString());
          throw new JobWaitException("not yet");
        });
    var views = jobs.runAll("p");
    assertThat(ran).containsExactly(first, second);
    assertThat(views).allMatch(v -> v.state() == JobState.WAITING && "not yet".equals(v.reason()));
  }

  @Test
  void aPauseStopsARunningJobAtItsNextLook() {
    String id = queue();
    work =
        fake(run -> {
          run.plan(100 * MIB, 0);
          run.moved(16 * MIB);
          jobs.pause(id);
          run.moved(16 * MIB);
          throw new AssertionError("went on");
        });
    assertThat(jobs.run(id).state()).isEqualTo(JobState.PAUSED);
    assertThat(jobs.show(id).doneBytes()).isEqualTo(32 * MIB);
    assertThat(jobs.runAll(null)).isEmpty();
    assertThat(jobs.await(List.of(id)).getFirst().state()).isEqualTo(JobState.PAUSED);

    work = fake(run -> run.plan(100 * MIB, 100 * MIB));
    assertThat(jobs.resume(id).state()).isEqualTo(JobState.QUEUED);
    assertThat(jobs.run(id).state()).isEqualTo(JobState.DONE);
  }

  @Test
  void aCancelIsForGood() {
    String id = queue();
    work =
        fake(run -> {
          jobs.cancel(id);
          run.check();
        });
    assertThat(jobs.run(id).state()).isEqualTo(JobState.CANCELLED);
    assertThatThrownBy(() -> jobs.resume(id)).isInstanceOf(RefusedException.class);
    assertThat(jobs.runAll(null)).isEmpty();
  }

  @Test
  void aFailureIsToldAndTriedAgainOnceResumed() {
    String id = queue();
    work =
        fake(_ -> {
          throw new IOException("the disk is on fire");
        });
    var failed = jobs.run(id);
    assertThat(failed.state()).isEqualTo(JobState.FAILED);
    assertThat(failed.reason()).contains("on fire");
    assertThat(failed.ended()).isNotNull();
    assertThat(jobs.runAll(null)).isEmpty();
    work = fake(_ -> {});
    jobs.resume(id);
    var done = jobs.runAll(null).getFirst();
    assertThat(done.state()).isEqualTo(JobState.DONE);
    assertThat(done.reason()).isNull();
  }

  @Test
  void upkeepRetriesAFailedJobUntilItsCauseHasPassed() {
    String id = queue();
    work =
        fake(_ -> {
          throw new IOException("its redo log is on another host");
        });
    jobs.run(id);

    assertThat(upkeep()).extracting(JobView::state).containsExactly(JobState.FAILED);
    work = fake(_ -> {});
    assertThat(upkeep()).extracting(JobView::state).containsExactly(JobState.DONE);
    assertThat(upkeep()).isEmpty();
  }

  @Test
  void aRetryResumesUnlessAnotherJobMayHaveChangedItsCopy() {
    List<String> cursors = new ArrayList<>();
    JobKind failing =
        fake(run -> {
          cursors.add(String.valueOf(run.args().textOrNull("cursor")));
          run.save(run.args().with("cursor", 7));
          throw new IOException("the disk is on fire");
        });
    work = failing;
    jobs.run(queue());
    upkeep();
    work = fake(_ -> {});
    jobs.run(queue());
    work = failing;
    upkeep();

    assertThat(cursors).containsExactly("null", "7", "0");
  }

  @Test
  void aFailedJobNeverRunsBesideTheOneThatHasTakenOverItsLayers() {
    String layer = new UUID(7, 7).toString();
    work =
        fake(run -> {
          run.save(run.args().with("layers", layer).with("run", layer).with("cursor", 7));
          throw new IOException("the disk is on fire");
        });
    String failed = queue();
    jobs.run(failed);
    String paused = queue();
    jobs.run(paused);
    jobs.resume(paused);
    jobs.pause(paused);

    assertThat(upkeep()).isEmpty();

    // A cancellation frees the copies in those layers, whichever job has made them.
    jobs.cancel(failed);
    assertThat(Args.decode(runner.require(UUID.fromString(paused)).args()).number("cursor"))
        .isZero();
  }

  private List<JobView> upkeep() {
    return jobs.runAll(null, (what, e) -> fail(what, e));
  }

  @Test
  void aLayerInUseIsWaitedForAndNoFailure() {
    String id = queue();
    List<String> tries = new ArrayList<>();
    work =
        fake(_ -> {
          tries.add("x");
          if (tries.size() < 3) {
            throw ImageInUseException.lacking("\"write\"", "x.qcow2: image is in use. Stop it");
          }
        });
    assertThat(jobs.run(id).state()).isEqualTo(JobState.WAITING);
    assertThat(jobs.show(id).reason()).contains("in use");
    assertThat(jobs.await(List.of(id)).getFirst().state()).isEqualTo(JobState.DONE);
    assertThat(pauses).hasSize(1);
  }

  @Test
  void aWaitForSeveralRunsThoseThatCan() {
    String blocked = queue();
    String free = queue();
    List<String> ran = new ArrayList<>();
    work =
        fake(run -> {
          String id = run.row().id().toString();
          if (id.equals(blocked) && !ran.contains(free)) {
            throw new JobWaitException("not yet");
          }
          ran.add(id);
        });
    assertThat(jobs.await(List.of(blocked, free))).allMatch(v -> v.state() == JobState.DONE);
    assertThat(ran).containsExactly(free, blocked);
  }

  @Test
  void aWaitWithATimeStopsWhatRunsThen() {
    String id = queue();
    work =
        fake(run -> {
          run.plan(MIB, 0);
          while (true) {
            time.addAndGet(10);
            run.moved(0);
          }
        });
    JobView left = jobs.await(List.of(id), Duration.ofSeconds(3)).getFirst();
    assertThat(left.state()).isEqualTo(JobState.WAITING);
    assertThat(left.reason()).contains("timed out");

    work =
        fake(_ -> {
          throw new JobWaitException("not yet");
        });
    assertThat(jobs.await(List.of(id), Duration.ofSeconds(3)).getFirst().reason())
        .contains("not yet");
    work = fake(_ -> {});
    assertThat(jobs.await(List.of(id), Duration.ofSeconds(3)).getFirst().state())
        .isEqualTo(JobState.DONE);
  }

  @Test
  void aRequestToStopHidesNoReasonToWait() {
    String id = queue();
    work =
        fake(_ -> {
          runner.stop(UUID.fromString(id));
          throw new JobWaitException("not yet");
        });
    assertThat(jobs.run(id).reason()).contains("not yet");
  }

  @Test
  void aFullStoreIsWaitedForAndNoFailure() {
    String id = queue();
    work =
        fake(_ -> {
          throw new UncheckedIOException(new NoSpaceException("pool: no space left"));
        });
    assertThat(jobs.runAll(null).getFirst().state()).isEqualTo(JobState.WAITING);
    assertThat(jobs.show(id).reason()).contains("no space left");
    work = fake(_ -> {});
    assertThat(jobs.runAll(null).getFirst().state()).isEqualTo(JobState.DONE);
  }

  @Test
  void keepsToItsRate() {
    String id = queue();
    jobs.limit(id, MIB);
    work =
        fake(run -> {
          run.plan(10 * MIB, 0);
          for (int i = 0; i < 10; i++) {
            run.moved(MIB);
          }
        });
    jobs.run(id);
    assertThat(time.get() - NOON).isEqualTo(10_000);
  }

  @Test
  void aNewRateHoldsAtOnce() {
    String id = queue();
    jobs.limit(id, 1);
    work =
        fake(run -> {
          run.plan(10 * MIB, 0);
          jobs.limit(id, 0);
          run.moved(10 * MIB);
        });
    jobs.run(id);
    assertThat(time.get() - NOON).isLessThanOrEqualTo(200);
  }

  @Test
  void runsOnlyInItsWindowUnlessAskedByName() {
    String id = queue();
    List<Long> ran = new ArrayList<>();
    work = fake(_ -> ran.add(time.get()));
    jobs.setWindow(id, JobWindow.parse("12:30-11:00"));
    assertThat(jobs.runAll(null)).isEmpty();
    assertThat(jobs.await(List.of(id)).getFirst().state()).isEqualTo(JobState.DONE);
    assertThat(ran).containsExactly(NOON + Duration.ofMinutes(30).toMillis());

    String now = queue();
    jobs.setWindow(now, JobWindow.parse("00:00-00:01"));
    assertThat(jobs.run(now).state()).isEqualTo(JobState.DONE);
  }

  @Test
  void stopsWhenItsWindowCloses() {
    String id = queue();
    jobs.setWindow(id, JobWindow.parse("11:00-12:01"));
    work =
        fake(run -> {
          run.plan(100 * MIB, 0);
          time.addAndGet(Duration.ofMinutes(2).toMillis());
          run.moved(MIB);
        });
    var view = jobs.runAll(null).getFirst();
    assertThat(view.state()).isEqualTo(JobState.WAITING);
    assertThat(view.reason()).contains("11:00-12:01");
    assertThat(view.doneBytes()).isEqualTo(MIB);
  }

  @Test
  void whoStopsTheListenerLeavesTheJobQueued() {
    String id = queue();
    work =
        fake(_ -> {
          throw new CancellationException("enough");
        });
    assertThatThrownBy(() -> jobs.run(id)).hasMessageContaining("cancelled on request");
    assertThat(jobs.show(id).state()).isEqualTo(JobState.QUEUED);
  }

  @Test
  void whatADeadProgramRanIsShownAsQueuedAndRunAgain() {
    String id = queue();
    work =
        fake(_ -> {
          throw new Error("killed");
        });
    assertThatThrownBy(() -> jobs.run(id)).hasMessage("killed");
    assertThat(jobs.show(id).state()).isEqualTo(JobState.QUEUED);
    assertThat(jobs.show(id).reason()).contains("exited");
    work = fake(_ -> {});
    assertThat(jobs.runAll(null)).allMatch(v -> v.state() == JobState.DONE).hasSize(1);
  }

  @Test
  void whoIsAtWorkKeepsOthersFromTheSameJob() {
    String id = queue();
    work =
        fake(_ -> {
          assertThat(jobs.show(id).state()).isEqualTo(JobState.RUNNING);
          assertThat(jobs.run(id).state()).isEqualTo(JobState.RUNNING);
        });
    assertThat(jobs.run(id).state()).isEqualTo(JobState.DONE);
  }

  @Test
  void aVerbMayAskForRoomWhoeverHoldsAnActiveLayer() {
    String id = queue();
    UUID disk = varve.disks().create("p", "d", DiskSpec.of(MIB)).id();
    UUID layer = context.read(tx -> tx.disk(disk).orElseThrow().activeLayer());
    work =
        fake(run -> {
          assertThat(runner.standAside(pool, new UUID(5, 5))).isFalse();
          run.save(run.args().withList("run", List.of(layer, new UUID(6, 6))));
          assertThat(runner.standAside(pool, new UUID(5, 5))).isTrue();
          run.check();
        });
    assertThat(jobs.run(id).state()).isEqualTo(JobState.WAITING);
    assertThat(runner.standAside(pool, new UUID(5, 5))).isFalse();
  }

  @Test
  void findsAJobByTheBeginningOfItsId() {
    String id = queue();
    String other = queue();
    Jobs facade = jobs;
    assertThat(facade.show(id.substring(0, 8).toUpperCase(java.util.Locale.ROOT)).id())
        .hasToString(id);
    assertThatThrownBy(() -> facade.show("0000")).isInstanceOf(InvalidRequestException.class);
    assertThatThrownBy(() -> facade.show(other.substring(0, 3)))
        .isInstanceOf(NotFoundException.class);
    assertThatThrownBy(() -> facade.show("no such job")).isInstanceOf(NotFoundException.class);
  }

  @Test
  void readsWindows() {
    JobWindow night = JobWindow.parse("22:00-06:00");
    assertThat(night.contains(java.time.LocalTime.of(22, 0))).isTrue();
    assertThat(night.contains(java.time.LocalTime.of(3, 0))).isTrue();
    assertThat(night.contains(java.time.LocalTime.of(6, 0))).isFalse();
    assertThat(night).hasToString("22:00-06:00");
    for (String wrong : List.of("", "22:00", "22-06", "25:00-06:00", "06:00-06:00")) {
      assertThatThrownBy(() -> JobWindow.parse(wrong)).isInstanceOf(InvalidRequestException.class);
    }
  }
}
