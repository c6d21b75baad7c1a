// SPDX-License-Identifier: Apache-2.0
package io.varve.server.takeover;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.ApiException;
import io.varve.api.export.DetachDisk;
import io.varve.api.export.DetachedDisk;
import io.varve.api.export.ExportOperations;
import io.varve.api.host.HostTakenOver;
import io.varve.api.host.TakeOverHost;
import io.varve.api.host.TakeoverOperations;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.DiskAddress;
import io.varve.engine.EngineConfig;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.PoolSpec;
import io.varve.engine.serve.ClientProcess;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.engine.view.Internals;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.ops.cluster.Cluster;
import io.varve.ops.cluster.Member;
import io.varve.server.cluster.ClusterBed;
import io.varve.server.cluster.ClusterBed.Node;
import io.varve.server.cluster.StartupLease;
import io.varve.server.http.ListeningSocket;
import io.varve.server.runtime.ServerLog;
import io.varve.server.takeover.TakeoverRecords.HostReport;
import io.varve.server.takeover.TakeoverRecords.PoolReport;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.io.TempDir;

/// The decisions of a takeover, on three servers with a real etcd and a local file system. Host 1
/// is down between the tests. `ClusterCampaignIT` has real failures on a shared file system.
@Tag("cluster")
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Tag("cluster")
class TakeoverIT {
  private static final DiskAddress DISK = DiskAddress.parse("main/a");
  private static final long DELAY = 3600;
  private static final HostReport ARMED =
      new HostReport(
          "h1",
          List.of(),
          true,
          List.of(new PoolReport("main", TakeoverPolicy.Mode.RESTART, DELAY, null)));

  private Path programs;
  private ClusterBed bed;
  private Node h1;
  private Node h2;
  private Node h3;

  @BeforeAll
  void start(@TempDir Path folder) throws IOException {
    programs = Files.createDirectory(folder.resolve("bin"));
    bed = new ClusterBed(folder);
    h1 = bed.add();
    h1.create();
    h2 = bed.add(Map.of("PATH", programs.toString()));
    h2.join(h1, false);
    h3 = bed.add();
    h3.join(h1, false);
    h1.varve().pools().create(PoolSpec.virtual("main", folder.resolve("main")));
    h1.varve().disks().create("main", "a", DiskSpec.of(1 << 20));
    Internals.of(h1.varve()).sharedPools().share("main");
    ClusterBed.await(
        "h2 has the pool", () -> !Internals.of(h2.varve()).sharedPools().list().isEmpty());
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

  private static StopNotices notices(Node node) {
    return new StopNotices(
        Internals.of(node.varve()).takeovers(), new ServerLog(System.err::println));
  }

  private void fenceWith(String script) throws IOException {
    install(h2.home.resolve("fence"), script);
  }

  private static void install(Path program, String script) throws IOException {
    Files.writeString(program, "#!/bin/sh\n" + script + "\n");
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
      assertThat(Internals.of(h2.varve()).owners().of(DISK).host().name()).isEqualTo("h1");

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

  @Test
  void aHostOnCephIsTakenOverOnlyIfItIsBlockedOrPoweredOff() throws IOException {
    TakeoverRecords records = new TakeoverRecords(h2.cluster().store());
    UUID id = h2.cluster().view().named("h1").id();
    PoolReport pool = new PoolReport("main", TakeoverPolicy.Mode.MANUAL, DELAY, "mds.pool:0");
    records.putHost(id, ARMED.disarmed().withPools(List.of(pool)));
    String noClients = "for output; do :; done; echo [] >\"$output\"";
    for (String ceph : List.of("echo access denied; exit 13", noClients)) {
      install(programs.resolve("ceph"), ceph);
      Files.deleteIfExists(h2.home.resolve("fence"));
      assertThatThrownBy(() -> takeOver("h1"))
          .isInstanceOfSatisfying(
              ApiException.class, e -> assertThat(e.problem().code()).isEqualTo("fence-failed"));

      fenceWith("exit 0");
      assertThat(takeOver("h1").fencing()).containsExactly("powered off");
    }
    records.putHost(id, ARMED.disarmed());
  }

  /// The server cannot finish its start, because its cluster port is in use.
  @Test
  void aStartingServerIsNotTakenOverUnlessItFails() throws IOException {
    Cluster cluster = h2.cluster();
    Member host = cluster.view().named("h1");
    TakeoverRecords records = new TakeoverRecords(cluster.store());
    AtomicLong clock = new AtomicLong();
    List<TakeOverHost> requests = new ArrayList<>();
    FailureDetector detector =
        new FailureDetector(
            cluster, records, new TakeoverLocks(cluster), notices(h2), requests::add, clock::get);
    Runnable checkLater =
        () -> {
          clock.addAndGet(Duration.ofSeconds(DELAY).toNanos());
          detector.check();
        };
    try (ListeningSocket _ =
        ListeningSocket.tcp(new InetSocketAddress(host.address(), host.port()))) {
      try {
        h1.start();
        ClusterBed.await("h1 is starting", () -> StartupLease.isHeld(cluster.store(), host.id()));
        new HostReporter(h1.varve(), records, h1.cluster()).reportHost();
        assertThat(records.host(host.id()).orElseThrow().armed()).as("without a lease").isFalse();

        records.putHost(host.id(), ARMED);
        checkLater.run();
        checkLater.run();
        assertThat(requests).as("during a slow start after a crash").isEmpty();
      } finally {
        h1.stop();
      }
    }

    records.putHost(host.id(), ARMED);
    ClusterBed.await("the start ends", () -> !StartupLease.isHeld(cluster.store(), host.id()));
    checkLater.run();
    assertThat(requests).as("before a whole delay").isEmpty();
    ClusterBed.await(
        "a takeover",
        () -> {
          checkLater.run();
          return !requests.isEmpty();
        });
  }

  /// The servers' own detectors never reach the delay, because they have real clocks.
  @Test
  void exactlyOneHostActsAndOnlyOnAFailureOutsideMaintenance() {
    UUID failed = h2.cluster().view().named("h1").id();
    TakeoverRecords records = new TakeoverRecords(h2.cluster().store());
    assertThat(records.host(failed).orElseThrow().armed()).as("after an orderly stop").isFalse();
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
              notices(node),
              act,
              clock::get));
      ClusterBed.await("h1 is seen as down", () -> !cluster.recentView().named("h1").alive());
    }
    Consumer<Long> checkAfter =
        seconds -> {
          clock.addAndGet(Duration.ofSeconds(seconds).toNanos());
          detectors.forEach(FailureDetector::check);
        };

    records.putHost(failed, ARMED);
    checkAfter.accept(0L);
    checkAfter.accept(DELAY - 1);
    assertThat(requests).as("before the delay").isEmpty();
    records.disarm(failed);
    checkAfter.accept(DELAY);
    assertThat(requests).as("while disarmed").isEmpty();
    h2.cluster().setMaintenance(failed, true);
    records.putHost(failed, ARMED);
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

  @Test
  void aStopWithoutAQuorumIsNotAFailureButALaterCrashIs() throws IOException {
    Internals.of(h2.varve())
        .takeovers()
        .setPolicy(
            "main", new TakeoverPolicy(TakeoverPolicy.Mode.RESTART, Duration.ofSeconds(DELAY)));
    h1.start();
    UUID id = h1.cluster().hostId();
    TakeoverRecords before = new TakeoverRecords(h2.cluster().store());
    ClusterBed.await("h1 is armed", () -> before.host(id).orElseThrow().armed());
    h2.kill();
    h3.kill();
    h1.stop();
    h2.start();
    h3.start();
    h2.awaitSeeing(h1, false);
    h3.awaitSeeing(h1, false);

    Cluster cluster = h2.cluster();
    TakeoverRecords records = new TakeoverRecords(cluster.store());
    assertThat(records.host(id).orElseThrow().armed()).isTrue();
    AtomicLong clock = new AtomicLong();
    List<TakeOverHost> requests = new ArrayList<>();
    FailureDetector detector =
        new FailureDetector(
            cluster,
            records,
            new TakeoverLocks(cluster),
            notices(h2),
            requests::add,
            () -> clock.addAndGet(Duration.ofSeconds(DELAY).toNanos()));
    BooleanSupplier decided =
        () -> {
          detector.check();
          return !records.host(id).orElseThrow().armed();
        };
    ClusterBed.await("a decision on the stop", decided);
    assertThat(requests).isEmpty();

    records.putHost(id, new HostReport("h1", List.of(), true, ARMED.pools(), UUID.randomUUID()));
    ClusterBed.await("a decision on the crash", decided);
    assertThat(requests).hasSize(1);
  }

  private static DiskAddress newDisk(Node node, String name) {
    ClusterBed.await(
        "it has the pool", () -> !Internals.of(node.varve()).sharedPools().list().isEmpty());
    node.varve().disks().create("main", name, DiskSpec.of(1 << 20));
    return DiskAddress.disk("main", name);
  }

  private DetachedDisk detach(DiskAddress disk) {
    return h2.command(
        ExportOperations.DETACH, new DetachDisk("main", disk.disk(), true, null, false));
  }

  @Test
  void aForcedDetachRunsOnALiveOwner() throws IOException {
    h2.awaitSeeing(h3, true);
    DiskAddress disk = newDisk(h3, "live");
    h3.server().exports().attach(disk.toString());
    Internals.of(h3.varve())
        .diskHost()
        .open(disk, new DiskHost.Claim("serve:/s", "nbd", ClientProcess.UNKNOWN))
        .close();

    assertThat(detach(disk).revokedOn()).isEqualTo("h3");

    assertThat(Internals.of(h2.varve()).owners().of(disk)).isNull();
    assertThat(h3.server().exports().list()).isEmpty();
  }

  @Test
  void aForcedDetachDoesNotReplaceATakeover() throws IOException {
    DiskAddress disk = newDisk(h2, "down");
    try (Varve stopped = Varve.open(EngineConfig.of(h1.home, SqliteCatalog.ofHome(h1.home)))) {
      Internals.of(stopped).owners().claim(List.of(disk), null);
    }

    assertThatThrownBy(() -> detach(disk))
        .isInstanceOfSatisfying(
            ApiException.class,
            e -> assertThat(e.problem().cure()).contains("varve host takeover h1"));

    fenceWith("exit 0");
    assertThat(takeOver("h1").disks()).containsExactly(new HostTakenOver.Disk("main/down", false));
  }
}
