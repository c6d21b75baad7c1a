// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;

import io.varve.engine.BusyException;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobView;
import io.varve.engine.model.JobWindow;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Jobs on the disks of a server. It has a process of its own, since image locks tell processes
/// apart.
@Tag("interop")
@Tag("slow")
class ServedJobsIT {
  @TempDir Path folder;
  private ServerBed bed;
  private ServerProcess server;
  private boolean nudges = true;

  @BeforeEach
  void start() throws IOException {
    bed = new ServerBed(folder).withDisk("a", 8 << 20);
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 1 0 4M");
    }
    bed.verbs.snapshots().create(at("a"), "base", SnapshotKindChoice.AUTO);
    bed.verbs.clones().fast(at("a@base"), "c");
    bed.server.exports().attach("p/c");
    bed.server.exports().detach("p/a", true);
    bed.end();
    server = new ServerProcess(bed.home, bed.sockets);
  }

  /// Queues a paused flatten of the clone. A running server could finish it before the pause.
  private String pausedFlatten() throws IOException {
    server.close();
    String job = bed.verbs.clones().flatten(at("c")).toString();
    bed.verbs.jobs().pause(job);
    server = new ServerProcess(bed.home, bed.sockets);
    return job;
  }

  @AfterEach
  void end() throws IOException {
    server.close();
    bed.close();
  }

  private void await(String job, JobState state) throws InterruptedException, IOException {
    for (int i = 0; i < 400 && bed.verbs.jobs().show(job).state() != state; i++) {
      if (nudges) {
        server.nudge();
      }
      Thread.sleep(50);
    }
    JobView view = bed.verbs.jobs().show(job);
    assertThat(view.state()).as(view.toString()).isEqualTo(state);
  }

  /// Leaves a paused merge of 64 KiB into the active layer of the clone.
  private void leaveMerge() {
    byte[] cluster = new byte[65536];
    Arrays.fill(cluster, (byte) 2);
    bed.verbs.data().write(at("c"), 0, new ByteArrayInputStream(cluster), cluster.length);
    bed.verbs.snapshots().create(at("c"), "one", SnapshotKindChoice.AUTO);
    bed.verbs.data().write(at("c"), 65536, new ByteArrayInputStream(cluster), cluster.length);
    String job = bed.verbs.snapshots().delete(at("c@one")).jobs().getFirst().toString();
    bed.verbs.jobs().pause(job);
  }

  @Test
  void aJobMakesRoomForAClient() throws Exception {
    String job = pausedFlatten();
    bed.verbs.jobs().limit(job, 1024);
    bed.verbs.jobs().resume(job);
    await(job, JobState.RUNNING);
    try (NbdShell client = new NbdShell(bed.uri("p/c"))) {
      client.run("read -P 1 0 4M");
      client.run("write -P 2 0 4k");
      bed.verbs.jobs().limit(job, 0);
    }
    await(job, JobState.DONE);
    assertThat(bed.read("c", 0)).isEqualTo(2);
    assertThat(bed.read("c", 4096)).isEqualTo(1);
  }

  @Test
  void aDiskThatAVmMayOpenAsAFileIsLeftAlone() throws Exception {
    bed.verbs.clones().fast(at("a@base"), "file");
    String left = bed.verbs.clones().flatten(at("file")).toString();
    await(bed.verbs.clones().flatten(at("c")).toString(), JobState.DONE);
    assertThat(bed.verbs.jobs().show(left).state()).isEqualTo(JobState.QUEUED);
  }

  @Test
  void aCloneIsFlattenedBeneathItsClient() throws Exception {
    String job = pausedFlatten();
    try (NbdShell client = NbdShell.waiting(bed.server.socket(), "p/c")) {
      client.run("write -P 2 0 4k");
      client.run("write -z 1M 1M");
      bed.verbs.jobs().limit(job, 1024);
      bed.verbs.jobs().resume(job);
      await(job, JobState.RUNNING);
      client.run("write -P 3 4k 4k");
      bed.verbs.jobs().limit(job, 0);
      await(job, JobState.DONE);
      // The server reloads the chain after the job has ended.
      ServerBed.await(() -> assertDoesNotThrow(bed::openLayers) == 2);
      assertThat(bed.verbs.snapshots().list(at("c"))).isEmpty();
      client.run("read -P 1 8k 1016k");
      client.run("write -P 4 3M 1M");
      server.kill();
      server = new ServerProcess(bed.home, bed.sockets);
      for (String range :
          List.of("2 0 4k", "3 4k 4k", "1 8k 1016k", "0 1M 1M", "1 2M 1M", "4 3M 1M")) {
        client.run("read -P " + range);
      }
    }
    for (int i = 0; i < 400 && bed.verbs.disks().show(at("c")).depth() > 1; i++) {
      server.nudge();
      Thread.sleep(50);
    }
    try (NbdShell client = new NbdShell(bed.uri("p/c"))) {
      client.run("read -P 1 8k 1016k");
      assertThat(bed.openLayers()).isEqualTo(1);
    }
  }

  @Test
  void noMergeStaysBehindInTheFamilyThatACloneHasLeft() throws Exception {
    bed.verbs.snapshots().create(at("c"), "s", SnapshotKindChoice.AUTO);
    // The reader of the snapshot keeps the merge waiting.
    try (NbdShell _ = new NbdShell(bed.uri("p/c"));
        NbdShell _ = NbdShell.reading(bed.uri("p/c@s"))) {
      String merge = bed.verbs.snapshots().delete(at("c@s")).jobs().getFirst().toString();
      // Once, the server finds a job by itself.
      nudges = false;
      await(bed.verbs.clones().flatten(at("c")).toString(), JobState.DONE);
      await(merge, JobState.DONE);
    }
  }

  @Test
  void anActiveLayerIsFlattenedUnderItsClientButNotWrittenTo() throws Exception {
    String job = pausedFlatten();
    try (NbdShell _ = new NbdShell(bed.uri("p/c"))) {
      bed.verbs.jobs().resume(job);
      await(job, JobState.DONE);
      assertThatExceptionOfType(BusyException.class)
          .isThrownBy(
              () -> bed.verbs.data().write(at("c"), 0, new ByteArrayInputStream(new byte[1]), 1))
          .satisfies(e -> assertThat(e.reason()).contains("varve serve").doesNotContain("java"))
          .satisfies(e -> assertThat(e.cure()).contains("Leave the server running"));
    }
  }

  @Test
  void aJobThatOnlyTheServerCanRunIsLeftToIt() throws Exception {
    bed.verbs.snapshots().create(at("c"), "s", SnapshotKindChoice.AUTO);
    String job = pausedFlatten();
    try (NbdShell client = new NbdShell(bed.uri("p/c"))) {
      client.run("read -P 1 0 4M");
      // The server keeps to the hours of a job, and a run by name does not.
      int hour = LocalTime.now(ZoneId.systemDefault()).plusHours(12).getHour();
      bed.verbs.jobs().setWindow(job, JobWindow.parse("%02d:00-%02d:30".formatted(hour, hour)));
      bed.verbs.jobs().resume(job);
      assertThat(reasonOfRun(job)).contains("varve serve", "runs this job itself");
      assertThat(Internals.of(bed.verbs).diskHost().waitsForServer(UUID.fromString(job))).isTrue();
    }
    server.close();
    try (NbdShell _ = NbdShell.onFile(bed.verbs.disks().path(at("c")))) {
      assertThat(bed.verbs.jobs().run(job).state()).isEqualTo(JobState.WAITING);
      assertThat(Internals.of(bed.verbs).diskHost().waitsForServer(UUID.fromString(job))).isFalse();
    }
  }

  /// The server may be trying the job at the same moment.
  private String reasonOfRun(String job) {
    JobView view = bed.verbs.jobs().run(job);
    while (view.state() == JobState.RUNNING) {
      view = bed.verbs.jobs().run(job);
    }
    return view.reason();
  }

  @Test
  void theBacklogHasJobsThatHaveNotBegun() throws Exception {
    bed.verbs.clones().fast(at("a@base"), "file");
    bed.verbs.jobs().pause(bed.verbs.clones().flatten(at("file")).toString());
    leaveMerge();
    assertThat(bed.call("GET", "/metrics", null).body())
        .contains("varve_merge_backlog_bytes{pool=\"p\"} " + ((4 << 20) + 65536));
  }
}
