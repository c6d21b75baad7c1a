// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.server.disk.ClientNotes;
import io.varve.server.disk.PutBacks;
import io.varve.testkit.ToolRun;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Between a kill of the server and the putting back, a disk lacks writes that were answered.
@Tag("interop")
class AwaitedDiskIT {
  /// A layer that is touched so long after the kill counts as changed.
  private static final int LATER_MILLIS = 700;

  @TempDir Path folder;
  private ServerBed bed;

  @BeforeEach
  void start() throws IOException {
    bed = new ServerBed(folder).withDisk("a", 8 << 20);
    bed.server.places().offer("p");
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private ServerProcess process() throws IOException {
    bed.end();
    return new ServerProcess(bed.home, bed.sockets);
  }

  private void snapshot(Varve engine, String disk) {
    engine.snapshots().create(at(disk), "s", SnapshotKindChoice.AUTO);
  }

  private static void isRefused(ThrowingCallable verb, String reason) {
    assertThatThrownBy(verb).isInstanceOf(BusyException.class).hasMessageContaining(reason);
  }

  /// Starts the next server, which puts back what the clients had written.
  private void requirePutBack(List<String> disks) throws IOException {
    bed.serving().close();
    for (String disk : disks) {
      assertThat(bed.read(disk, 7 << 20)).as(disk).isEqualTo(3);
    }
  }

  @Test
  void readersWritersRepairsAndCancelledJobsWait() throws Exception {
    String job = halfAMergeIntoTheActiveLayer();
    ServerProcess first = process();
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 3 7M 64k");
      first.kill();
    }
    Thread.sleep(LATER_MILLIS);

    isRefused(() -> bed.read("a", 7 << 20), "crashed");
    isRefused(() -> bed.verbs.clones().full(at("a"), "copy", null), "crashed");
    isRefused(
        () -> bed.verbs.data().write(at("a"), 0, new ByteArrayInputStream(new byte[1]), 1),
        "crashed");
    assertThat(bed.verbs.upkeep().doctor("p", new DoctorSpec(true, true)).ailments())
        .extracting(DoctorReport.Ailment::kind)
        .containsExactly(DoctorReport.Kind.AWAITS_SERVER);
    bed.verbs.jobs().cancel(job);

    requirePutBack(List.of("a"));
  }

  /// After a flush the file counts clusters ahead of use. A repair would take them for leaked.
  @Test
  void theDoctorLeavesUnflushedWritesInTheirClusters() throws IOException {
    KilledState killed;
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 1 0 64k");
      client.run("flush");
      client.run("write -P 3 7M 64k");
      killed = new KilledState(bed, "a");
    }
    bed.end();
    killed.restore();

    bed.verbs.upkeep().doctor("p", new DoctorSpec(true, true));

    requirePutBack(List.of("a"));
  }

  /// The job has found no killed server when it began. The kill frees the layer, and it gets that.
  @Test
  void aKillRightBeforeAFlattenTakesItsLayerLeavesItAlone() throws IOException {
    bed.verbs.data().write(at("a"), 0, new ByteArrayInputStream(new byte[] {1}), 1);
    bed.verbs.clones().fast(at("a"), List.of("c"));
    KilledState killed;
    try (NbdShell client = new NbdShell(bed.uri("p/c"))) {
      client.run("write -P 3 7M 64k");
      killed = new KilledState(bed, "c");
    }
    bed.end();
    String job = bed.verbs.clones().flatten(at("c")).toString();
    StepHook kills =
        (_, step) -> {
          if (step.equals("claim")) {
            assertThatCode(killed::restore).doesNotThrowAnyException();
          }
        };

    try (Varve other = bed.engine(kills)) {
      assertThat(other.jobs().run(job).reason()).contains("crashed");
    }

    requirePutBack(List.of("c"));
  }

  private String halfAMergeIntoTheActiveLayer() throws Exception {
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 1 0 3M");
      snapshot(bed.verbs, "a");
      client.run("write -P 2 3M 4M");
    }
    ServerBed.awaitNoClient(bed.server);
    bed.end();
    String job = bed.verbs.snapshots().delete(at("a@s")).jobs().getFirst().toString();
    bed.verbs.jobs().limit(job, 1024);
    Thread runner = Thread.ofPlatform().start(() -> bed.verbs.jobs().run(job));
    while (bed.verbs.jobs().show(job).doneBytes() == 0 && runner.isAlive()) {
      Thread.sleep(20);
    }
    bed.verbs.jobs().pause(job);
    runner.join();
    return job;
  }

  @Test
  void aDiskWhoseWritesCannotBePutBackWaitsAlthoughAServerRuns() throws Exception {
    ServerProcess first = process();
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 3 7M 64k");
      first.kill();
    }
    Path inTheWay = bed.sockets.resolve(bed.key("a") + ".copied.part");
    Files.createDirectories(inTheWay.resolve("file"));
    Thread.sleep(LATER_MILLIS);

    try (DiskServer _ = bed.serving()) {
      isRefused(() -> snapshot(bed.verbs, "a"), "could not replay");
      assertThat(ToolRun.of(List.of("qemu-io", "-f", "raw", bed.uri("p/a"))).exit()).isNotZero();
    }
    Files.delete(inTheWay.resolve("file"));
    Files.delete(inTheWay);

    requirePutBack(List.of("a"));
  }

  /// The first clone that is opened finishes the snapshot of both, and touches their layers.
  @Test
  void killsDuringTheRecoveryOfTwoClonesCostNoneItsWrites() throws Exception {
    List<String> clones = List.of("x", "y");
    bed.verbs.clones().fast(at("a"), clones);
    ServerProcess first = process();
    try (NbdShell x = new NbdShell(bed.uri("p/x"));
        NbdShell y = new NbdShell(bed.uri("p/y"))) {
      x.run("write -P 3 7M 64k");
      y.run("write -P 3 7M 64k");
      bed.verbs.vms().add("vm", "serve:" + bed.sockets.resolve("varve-api.sock") + "#p/x,p/y");
      StepHook dies =
          (_, step) -> {
            if (step.equals("switch")) {
              throw new InternalError("killed");
            }
          };
      try (Varve other = bed.engine(dies)) {
        assertThatThrownBy(() -> other.vms().snapshot("vm", "s", VmSnapshotSpec.PLAIN))
            .isInstanceOf(InternalError.class);
      }
      first.kill();
    }
    Thread.sleep(LATER_MILLIS);

    isRefused(() -> snapshot(bed.verbs, "a"), "crashed");

    assertThat(killNextServersAtEachStep()).isGreaterThan(3);
    requirePutBack(clones);
    assertThat(snapshots("x")).isOne();
  }

  /// Each server gets one step of the recovery further than the last. Returns how many have died.
  private int killNextServersAtEachStep() throws IOException {
    Set<String> seen = new HashSet<>();
    StepHook dies =
        (_, step) -> {
          if (seen.add(step + snapshots("x") + snapshots("y"))) {
            throw new InternalError("killed");
          }
        };
    while (true) {
      try (Varve engine = bed.engine(dies)) {
        PutBacks.prepare(engine, new ClientNotes(bed.sockets, bed.home), System.err::println).run();
        return seen.size();
      } catch (InternalError _) {
        // The next one goes on.
      }
    }
  }

  private int snapshots(String disk) {
    return bed.verbs.snapshots().list(at(disk)).size();
  }
}
