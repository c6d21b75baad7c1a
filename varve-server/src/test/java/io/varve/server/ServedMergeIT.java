// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.JobState;
import io.varve.engine.model.JobWindow;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.StoreReserve;
import io.varve.engine.view.Internals;
import io.varve.image.storage.internal.StoreProbe;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.LocalTime;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The newest snapshot of a disk is deleted while a client writes to the disk.
@Tag("interop")
@Tag("slow")
class ServedMergeIT {
  private static final int MIB = 1 << 20;
  private static final int SIZE = 8 * MIB;

  @TempDir Path folder;
  private ServerBed bed;

  /// Null while the server runs in this process.
  private ServerProcess process;

  /// What clients have written to the disk `a`, as commands of qemu-io.
  private final List<String> written = new ArrayList<>();

  @BeforeEach
  void start() throws IOException {
    bed = new ServerBed(folder).withDisk("a", SIZE);
  }

  @AfterEach
  void end() throws IOException {
    if (process != null) {
      process.close();
    }
    bed.close();
  }

  private void write(NbdShell client, String what) throws IOException {
    client.run("write " + what);
    written.add("write " + what);
  }

  private void snapshot(String disk) {
    bed.verbs.snapshots().create(at(disk), "s", SnapshotKindChoice.AUTO);
  }

  private String delete(String disk) {
    return bed.verbs.snapshots().delete(at(disk + "@s")).jobs().getFirst().toString();
  }

  private void runJobs() throws IOException {
    if (process == null) {
      bed.server.runJobs(System.err::println);
    } else {
      process.nudge();
    }
  }

  private void await(Callable<Boolean> reached) throws Exception {
    for (int i = 0; !reached.call(); i++) {
      assertThat(i).as(() -> bed.verbs.jobs().list("p", true).toString()).isLessThan(1000);
      runJobs();
      Thread.sleep(20);
    }
  }

  private void awaitNoJob() throws Exception {
    await(() -> bed.verbs.jobs().list("p", false).isEmpty());
    assertThat(bed.verbs.jobs().list("p", true)).allMatch(job -> job.state() == JobState.DONE);
  }

  private int depth(String disk) {
    return bed.verbs.disks().show(at(disk)).depth();
  }

  private List<Path> layers() throws IOException {
    try (var files = Files.list(folder.resolve("pool/layers"))) {
      return files.toList();
    }
  }

  private long spent() throws IOException {
    String du = ToolRun.of(List.of("du", "-sB1", folder + "/pool/layers")).ok().out();
    return Long.parseLong(du.split("\\s")[0]);
  }

  /// QEMU compares a file or an export with a raw file that got the same writes.
  private void requireWritten(String image, String format) throws IOException {
    String raw = folder.resolve("expected.raw").toString();
    QemuTools qemu = QemuTools.require();
    qemu.img("create", "-f", "raw", raw, String.valueOf(SIZE)).ok();
    List<String> command = new ArrayList<>(List.of("qemu-io", "-f", "raw", raw));
    written.forEach(each -> command.addAll(List.of("-c", each)));
    ToolRun.of(command).ok();
    qemu.img("compare", "-f", format, "-F", "raw", image, raw).ok();
  }

  /// The client has left. The server merges the last retired layer.
  private void requireOneGoodFile() throws Exception {
    await(() -> depth("a") == 1);
    awaitNoJob();
    assertThat(layers()).hasSize(1);
    QemuTools.require().check(layers().getFirst()).assertLeaksAtMost();
    requireWritten(layers().getFirst().toString(), "qcow2");
  }

  @Test
  void theSpaceComesBackAndTheChainDoesNotGrow() throws Exception {
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      write(client, "-P 1 0 6M");
      for (int i = 2; i < 5; i++) {
        snapshot("a");
        await(() -> depth("a") == 2);
        awaitNoJob();
        write(client, "-P %d %dk 4M".formatted(i, 256 * i));
        client.run("flush");
        long before = spent();
        DeletePreview preview = bed.verbs.snapshots().preview(List.of(at("a@s")));
        assertThat(preview.notes())
            .singleElement()
            .asString()
            .contains("continues in a new layer", "has not flushed");
        String job = delete("a");
        awaitNoJob();
        assertThat(bed.verbs.jobs().show(job).freedBytes()).isEqualTo(preview.freedBytes());
        assertThat(spent()).isLessThan(before - 3 * MIB);
        assertThat(layers()).hasSize(2);
        assertThat(bed.openLayers()).isEqualTo(2);
        assertThat(bed.verbs.snapshots().list(at("a"))).isEmpty();
      }
      write(client, "-z 1M 68k");
      requireWritten(bed.uri("p/a"), "raw");
    }
    requireOneGoodFile();
  }

  @Test
  void aClientThatNeverPausesReadsWhatItWrote() throws Exception {
    SoakClient client = new SoakClient(bed.uri("p/a"), 0, SIZE / SoakClient.BLOCK, 1);
    Thread thread = Thread.ofPlatform().start(client);
    try {
      for (int i = 0; i < 4; i++) {
        long enough = client.requests() + 50;
        await(() -> client.requests() > enough || !thread.isAlive());
        snapshot("a");
        delete("a");
        awaitNoJob();
        assertThat(depth("a")).isEqualTo(2);
      }
    } finally {
      client.end();
      thread.join();
    }
    client.requireGood();
    Path raw = folder.resolve("a.raw");
    QemuTools.require().img("convert", bed.uri("p/a"), raw.toString()).ok();
    client.requireIn(Files.readAllBytes(raw), client.now(), "a");
  }

  /// The end of each merge looks for further work in the whole family.
  @Test
  void aLayerThatStaysGetsAJobOnlyIfTheUserAsksOrNoNewLayerIsNeeded() throws Exception {
    bed.verbs.snapshots().create(at("a"), "base", SnapshotKindChoice.AUTO);
    bed.verbs.clones().fast(at("a@base"), "b");
    bed.server.exports().attach("p/b");
    try (NbdShell a = new NbdShell(bed.uri("p/a"));
        NbdShell _ = new NbdShell(bed.uri("p/b"))) {
      write(a, "-P 1 0 4M");
      for (String disk : List.of("a", "b")) {
        snapshot(disk);
        String job = delete(disk);
        bed.verbs.jobs().await(List.of(job), Duration.ofSeconds(20));
      }
      assertThat(bed.verbs.jobs().list("p", true)).hasSize(2);
      runJobs();
      bed.verbs.jobs().runAll("p");
      assertThat(bed.verbs.jobs().list("p", true)).hasSize(2);

      write(a, "-P 2 0 4M");
      bed.verbs.pools().collect("p", false);
      awaitNoJob();
      assertThat(spent()).isLessThan(7 * MIB);
      assertThat(depth("a")).isEqualTo(3);

      snapshot("a");
      await(() -> depth("a") == 3);
      requireWritten(bed.uri("p/a"), "raw");
    }
  }

  @Test
  void aMergeGoesOnOnceTheReaderOfItsSnapshotHasLeft() throws Exception {
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      write(client, "-P 1 0 1M");
      snapshot("a");
      write(client, "-P 2 0 64k");
      try (NbdShell _ = NbdShell.reading(bed.uri("p/a@s"))) {
        String job = delete("a");
        // The first run changes the layers, and the next two meet the job as it waits.
        for (int i = 0; i < 3; i++) {
          runJobs();
        }
        assertThat(bed.verbs.jobs().show(job).state()).isEqualTo(JobState.WAITING);
      }
      requireAllMerged();
    }
  }

  @Test
  void aCollectLeavesAClientItsEmptyLayer() throws Exception {
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      write(client, "-P 1 0 1M");
      snapshot("a");
      delete("a");
      awaitNoJob();
      // An unflushed write is in no index of the file, and a flushed zero has no data.
      for (boolean flushed : List.of(false, true)) {
        Path active = bed.verbs.disks().path(at("a"));
        int jobs = bed.verbs.jobs().list("p", true).size();
        assertThat(bed.verbs.pools().collect("p", false).freedBytes()).isZero();
        assertThat(bed.verbs.jobs().list("p", true)).hasSize(jobs);
        assertThat(bed.verbs.disks().path(at("a"))).isEqualTo(active);

        write(client, flushed ? "-z -u 0 512k" : "-P 2 0 4k");
        if (flushed) {
          client.run("flush");
        }
        bed.verbs.pools().collect("p", false);
        awaitNoJob();
        assertThat(bed.verbs.disks().path(at("a"))).isNotEqualTo(active);
      }
      requireWritten(bed.uri("p/a"), "raw");
    }
  }

  @Test
  void withoutAServerTheNextRunOfJobsMergesTheLayerThatStays() throws Exception {
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      write(client, "-P 1 0 64k");
      snapshot("a");
      delete("a");
      awaitNoJob();
      bed.end();
    }
    // The client has left for good.
    Internals.of(bed.verbs)
        .diskHost()
        .attachments()
        .list(at("a"))
        .forEach(Internals.of(bed.verbs).diskHost().attachments()::release);
    bed.verbs.jobs().runAll("p");
    assertThat(depth("a")).isEqualTo(1);
  }

  @Test
  void aMergeThatHasNoRoomLeavesTheClientItsLayer() throws Exception {
    assumeFalse(StoreProbe.probe(folder).reflink(), "a merge needs no room here");
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      write(client, "-P 1 0 1M");
      snapshot("a");
      write(client, "-P 2 1M 1M");
      client.run("flush");
      Path active = bed.verbs.disks().path(at("a"));
      bed.verbs.pools().setReserve("p", new StoreReserve(100, Long.MAX_VALUE));
      String job = delete("a");
      await(() -> String.valueOf(bed.verbs.jobs().show(job).reason()).contains("the merge needs"));
      assertThat(bed.verbs.disks().path(at("a"))).isEqualTo(active);
    }
  }

  /// Leaves a paused merge, and no server.
  private String pausedMerge() throws IOException {
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      write(client, "-P 1 0 4M");
      snapshot("a");
    }
    ServerBed.awaitNoClient(bed.server);
    bed.end();
    String job = delete("a");
    bed.verbs.jobs().pause(job);
    return job;
  }

  /// Leaves a paused merge, and a server that can be killed.
  private String mergeOfAProcess() throws IOException {
    String job = pausedMerge();
    process = new ServerProcess(bed.home, bed.sockets);
    return job;
  }

  private void requireAllMerged() throws Exception {
    awaitNoJob();
    assertThat(bed.verbs.snapshots().list(at("a"))).isEmpty();
    assertThat(depth("a")).isEqualTo(2);
    requireWritten(bed.uri("p/a"), "raw");
  }

  @Test
  void aKillDuringTheMergeLosesNoAnsweredWrite() throws Exception {
    String job = mergeOfAProcess();
    try (NbdShell client = NbdShell.waiting(bed.server.socket(), "p/a")) {
      write(client, "-P 2 2M 4M");
      bed.verbs.jobs().limit(job, 1024);
      bed.verbs.jobs().resume(job);
      await(() -> bed.verbs.jobs().show(job).doneBytes() > 0);
      write(client, "-P 3 1M 2M");
      write(client, "-z 5M 4k");
      assertThat(bed.verbs.jobs().show(job).state()).isEqualTo(JobState.RUNNING);
      process.kill();
      bed.verbs.jobs().limit(job, 0);
      process = new ServerProcess(bed.home, bed.sockets);
      write(client, "-P 4 7M 4k");
      requireAllMerged();
    }
    requireOneGoodFile();
  }

  @Test
  void aKillBeforeAJobDeletesItsOwnSnapshotLeavesNone() throws Exception {
    killAt("frozen");
    assertThat(bed.verbs.snapshots().list(at("a"))).isEmpty();
  }

  /// The kill frees the layer that the client wrote to, and the job gets it.
  @Test
  void aKillRightBeforeAJobTakesItsLayersLosesNoWrite() throws Exception {
    killAt("claim");
    assertThat(depth("a")).isEqualTo(1);
  }

  /// Kills the server at a step of a merge that another program runs.
  private void killAt(String moment) throws Exception {
    String job = mergeOfAProcess();
    try (NbdShell client = new NbdShell(bed.uri("p/a"));
        Varve other = bed.engine((_, step) -> killIf(step.equals(moment), client))) {
      write(client, "-P 2 512k 1M");
      resumeForRunsByName(job);
      assertThat(other.jobs().run(job).state()).isEqualTo(JobState.DONE);
    }
    requireWritten(bed.verbs.disks().path(at("a")).toString(), "qcow2");
  }

  /// The server keeps to the hours of a job, and a run by name does not.
  private void resumeForRunsByName(String job) {
    int hour = LocalTime.now(ZoneId.systemDefault()).plusHours(12).getHour();
    bed.verbs.jobs().setWindow(job, JobWindow.parse("%02d:00-%02d:30".formatted(hour, hour)));
    bed.verbs.jobs().resume(job);
  }

  @Test
  void aJobThatDiesInsideItsOwnSnapshotDeletesItInItsNextRun() throws Exception {
    String job = pausedMerge();
    try (DiskServer _ = bed.serving();
        NbdShell client = new NbdShell(bed.uri("p/a"))) {
      write(client, "-P 2 512k 1M");
      dieAt("freeze", job);
      assertThat(bed.verbs.jobs().run(job).state()).isEqualTo(JobState.DONE);
      assertThat(bed.verbs.snapshots().list(at("a"))).isEmpty();
      assertThat(depth("a")).isEqualTo(2);
      requireWritten(bed.uri("p/a"), "raw");
    }
  }

  @Test
  void theDoctorReportsTheSnapshotOfAJobOnceThatHasEnded() throws Exception {
    String job = pausedMerge();
    try (DiskServer _ = bed.serving();
        NbdShell _ = new NbdShell(bed.uri("p/a"))) {
      dieAt("frozen", job);
      assertThat(leftSnapshots()).isEmpty();
      String left = "a@" + bed.verbs.snapshots().list(at("a")).getFirst().name();
      bed.verbs.snapshots().hold(at(left), "test", "kept");
      bed.verbs.jobs().cancel(job);
      bed.verbs.snapshots().release(at(left));
      assertThat(leftSnapshots()).singleElement().asString().contains("delete p/" + left);
    }
  }

  private List<String> leftSnapshots() {
    return bed.verbs.upkeep().doctor("p", DoctorSpec.LOOK).ailments().stream()
        .filter(each -> each.kind() == DoctorReport.Kind.LEFT_SNAPSHOT)
        .map(DoctorReport.Ailment::cure)
        .toList();
  }

  private void dieAt(String moment, String job) {
    resumeForRunsByName(job);
    StepHook death =
        (_, step) -> {
          if (step.equals(moment)) {
            throw new InternalError("dead");
          }
        };
    try (Varve other = bed.engine(death)) {
      assertThatThrownBy(() -> other.jobs().run(job)).isInstanceOf(InternalError.class);
    }
  }

  private void killIf(boolean now, NbdShell client) {
    try {
      if (now) {
        write(client, "-P 3 1M 1M");
        process.kill();
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
