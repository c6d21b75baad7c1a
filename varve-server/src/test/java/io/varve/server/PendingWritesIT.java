// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.QemuTools;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Jobs and recoveries that meet a layer whose redo log has not been replayed yet.
@Tag("interop")
class PendingWritesIT {
  private static final int PENDING_AT = 7 << 20;

  @TempDir Path folder;
  private ServerBed bed;

  @BeforeEach
  void start() throws IOException {
    bed = new ServerBed(folder).withDisk("a", 8 << 20);
    bed.end();
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  @Test
  void cancellingAHalfFinishedMergeKeepsThem() throws Exception {
    String job = pauseMergeIntoActiveLayer();
    ServerProcess server = new ServerProcess(bed.home, bed.sockets, "p");
    try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
      client.run("write -P 3 7M 64k");
      server.kill();
    }

    bed.verbs.jobs().cancel(job);

    assertThat(bed.read("a", 0)).isEqualTo(1);
    assertThat(bed.read("a", 3 << 20)).isEqualTo(2);
    requirePendingWrite("a");
  }

  private String pauseMergeIntoActiveLayer() throws InterruptedException {
    fill(0, 3 << 20, 1);
    bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
    fill(3 << 20, 4 << 20, 2);
    String job = bed.verbs.snapshots().delete(at("a@s")).jobs().getFirst().toString();
    bed.verbs.jobs().limit(job, 1024);
    Thread runner = Thread.ofPlatform().start(() -> bed.verbs.jobs().run(job));
    ServerBed.await(() -> bed.verbs.jobs().show(job).doneBytes() > 0);
    bed.verbs.jobs().pause(job);
    runner.join();
    return job;
  }

  private void fill(long offset, int length, int value) {
    byte[] data = new byte[length];
    Arrays.fill(data, (byte) value);
    bed.verbs.data().write(at("a"), offset, new ByteArrayInputStream(data), length);
  }

  @Test
  @Tag("slow")
  void crashesAtEachStepOfTheRecoveryOfTwoClonesKeepThem() throws Exception {
    bed.verbs.clones().fast(at("a"), List.of("x", "y"));
    ServerProcess server = new ServerProcess(bed.home, bed.sockets, "p");
    try (NbdShell x = new NbdShell(bed.uri("p/x"));
        NbdShell y = new NbdShell(bed.uri("p/y"))) {
      x.run("write -P 3 7M 64k");
      y.run("write -P 3 7M 64k");
      bed.verbs.vms().add("vm", "serve:" + bed.sockets.resolve("varve-api.sock") + "#p/x,p/y");
      try (Varve command = bed.engine(crashIf("switch"::equals))) {
        assertThatThrownBy(() -> command.vms().snapshot("vm", "s", VmSnapshotSpec.PLAIN))
            .isInstanceOf(InternalError.class);
      }
      server.kill();
    }

    assertThat(recoverWithCrashes()).isGreaterThan(3);

    requirePendingWrite("x");
    requirePendingWrite("y");
    assertThat(snapshots("x")).isEqualTo(snapshots("y"));
  }

  /// Each attempt gets one step further than the last. Returns the number of crashes.
  private int recoverWithCrashes() {
    Set<String> seen = new HashSet<>();
    StepHook crash = crashIf(step -> seen.add(step + snapshots("x") + snapshots("y")));
    while (true) {
      try (Varve engine = bed.engine(crash)) {
        engine.upkeep().doctor("p", new DoctorSpec(true, true));
        return seen.size();
      } catch (InternalError _) {
        // The simulated crash.
      }
    }
  }

  private static StepHook crashIf(Predicate<String> atStep) {
    return (_, step) -> {
      if (atStep.test(step)) {
        throw new InternalError("crash at " + step);
      }
    };
  }

  private int snapshots(String disk) {
    return bed.verbs.snapshots().list(at(disk)).size();
  }

  private void requirePendingWrite(String disk) throws IOException {
    assertThat(bed.read(disk, PENDING_AT)).as(disk).isEqualTo(3);
    QemuTools.require().check(bed.verbs.disks().path(at(disk))).assertLeaksAtMost();
  }
}
