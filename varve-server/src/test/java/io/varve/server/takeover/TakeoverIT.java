// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.host.HostTakenOver;
import io.varve.api.host.TakeOverHost;
import io.varve.api.host.TakeoverOperations;
import io.varve.engine.DiskAddress;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.ops.cluster.Cluster;
import io.varve.server.cluster.ClusterBed;
import io.varve.server.cluster.ClusterBed.Node;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;

/// The decisions of a takeover, on three servers with a real etcd and a local file system. Host 1
/// is down between the tests. `ClusterCampaignIT` has real failures on a shared file system.
@EnabledIfSystemProperty(named = "varve.iterations", matches = ".+")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class TakeoverIT {
  private static final DiskAddress DISK = DiskAddress.parse("main/a");
  private static final long DELAY = 3600;

  private ClusterBed bed;
  private Node h1;
  private Node h2;
  private Node h3;

  @BeforeAll
  void start(@TempDir Path folder) throws IOException {
    bed = ClusterBed.of(folder, 3);
    h1 = bed.host(1);
    h2 = bed.host(2);
    h3 = bed.host(3);
    h1.varve().pools().create(PoolSpec.virtual("main", folder.resolve("main")));
    h1.varve().disks().create("main", "a", DiskSpec.of(1 << 20));
    SharedPools.of(h1.varve()).share("main");
    ClusterBed.await("h2 has the pool", () -> !SharedPools.of(h2.varve()).list().isEmpty());
    stopFirst();
  }

  @AfterAll
  void stop() throws IOException {
    if (bed != null) {
      bed.close();
    }
  }

  private void stopFirst() throws IOException {
    h1.stop();
    h2.awaitSeeing(h1, false);
  }

  private HostTakenOver takeOver(String host) {
    return h2.call(TakeoverOperations.TAKE_OVER, new TakeOverHost(host, false, List.of(), 0));
  }

  private void fenceWith(String script) throws IOException {
    Path program = Files.writeString(h2.home.resolve("fence"), "#!/bin/sh\n" + script + "\n");
    Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("rwx------"));
  }

  @Test
  void aLiveHostIsNotTakenOver() {
    h2.awaitSeeing(h3, true);
    assertThatThrownBy(() -> takeOver("h3")).hasMessageContaining("is alive");
    assertThatThrownBy(() -> takeOver("h2")).hasMessageContaining("itself");
  }

  @Test
  void aFencedHostLosesItsDiskAndStopsItsGuestBeforeItServesAgain() throws Exception {
    h1.start();
    h1.server().exports().attach(DISK.toString());
    String image =
        "driver=nbd,export=main/a,reconnect-delay=600,server.type=unix,server.path="
            + h1.server().socket();
    Process guest =
        new ProcessBuilder("qemu-io", "--image-opts", image).redirectErrorStream(true).start();
    try {
      // QEMU reconnects only after it has completed its first handshake.
      guest.outputWriter().append("read 0 512\n").flush();
      assertThat(guest.inputReader().readLine()).contains("read 512/512");
      stopFirst();

      fenceWith("echo no route to the BMC; exit 3");
      assertThatThrownBy(() -> takeOver("h1")).hasMessageContaining("exit status 3: no route");
      fenceWith("echo \"$@\" >\"$0.arguments\"");
      Path layer = h2.varve().disks().path(DISK);
      try (FileStorage _ = FileStorage.open(layer, FileAccess.READ_WRITE, LockMode.WRITER)) {
        assertThatThrownBy(() -> takeOver("h1"))
            .hasMessageContaining("still has disk 'main/a' locked");
      }
      assertThat(Owners.of(h2.varve()).of(DISK).host().name()).isEqualTo("h1");

      assertThat(takeOver("h1").disks()).containsExactly(new HostTakenOver.Disk("main/a", true));
      assertThat(h2.home.resolve("fence.arguments")).hasContent("h1 127.0.0.1");
      assertThat(h2.server().exports().list()).hasSize(1);
      assertThat(takeOver("h1").disks()).isEmpty();

      assertThat(guest.isAlive()).isTrue();
      h1.start();
      assertThat(h1.server().exports().list()).isEmpty();
      ClusterBed.await("the old guest is killed", () -> !guest.isAlive());
    } finally {
      guest.destroyForcibly();
      stopFirst();
    }
  }

  /// The servers' own detectors never reach the delay, because they have real clocks.
  @Test
  void exactlyOneHostActsAndOnlyOnAFailureOutsideMaintenance() {
    UUID failed = h2.cluster().view().named("h1").id();
    TakeoverRecords records = new TakeoverRecords(h2.cluster().store());
    assertThat(records.host(failed).orElseThrow().armed()).as("after an orderly stop").isFalse();
    HostReport armed =
        new HostReport(
            "h1", true, List.of(new PoolReport("main", TakeoverPolicy.Mode.RESTART, DELAY, null)));
    AtomicLong clock = new AtomicLong();
    List<TakeOverHost> requests = new ArrayList<>();
    List<FailureDetector> detectors = new ArrayList<>();
    for (Node node : List.of(h2, h3)) {
      Cluster cluster = node.cluster();
      Consumer<TakeOverHost> act =
          request -> {
            requests.add(request);
            detectors.forEach(FailureDetector::check);
          };
      detectors.add(
          new FailureDetector(
              cluster,
              new TakeoverRecords(cluster.store()),
              new TakeoverLocks(cluster),
              act,
              clock::get));
      ClusterBed.await("h1 is seen as down", () -> !cluster.recentView().named("h1").alive());
    }
    Consumer<Long> checkAfter =
        seconds -> {
          clock.addAndGet(Duration.ofSeconds(seconds).toNanos());
          detectors.forEach(FailureDetector::check);
        };

    records.putHost(failed, armed);
    checkAfter.accept(0L);
    checkAfter.accept(DELAY - 1);
    assertThat(requests).as("before the delay").isEmpty();
    records.disarm(failed);
    checkAfter.accept(DELAY);
    assertThat(requests).as("while disarmed").isEmpty();
    h2.cluster().setMaintenance(failed, true);
    records.putHost(failed, armed);
    checkAfter.accept(DELAY);
    assertThat(requests).as("in maintenance").isEmpty();

    h2.cluster().setMaintenance(failed, false);
    ClusterBed.await(
        "a takeover",
        () -> {
          checkAfter.accept(DELAY);
          return !requests.isEmpty();
        });
    checkAfter.accept(DELAY);
    assertThat(requests).containsExactly(new TakeOverHost("h1", true, List.of("main"), null));
  }
}
