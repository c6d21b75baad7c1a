// SPDX-License-Identifier: Apache-2.0
package io.varve.server.migration;

import static io.varve.server.migration.MigrationBed.at;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.export.ExportOperations;
import io.varve.api.export.ListOpenDisks;
import io.varve.api.export.OpenDisks;
import io.varve.api.migration.FinishMigration;
import io.varve.api.migration.MigrateVm;
import io.varve.api.migration.MigrationOperations;
import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.RefusedException;
import io.varve.engine.Varve;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.VmRevertSpec;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.VhostSockets;
import io.varve.engine.view.Internals;
import io.varve.ops.json.ApiJson;
import io.varve.server.ServerProcess;
import io.varve.server.client.ServeLink;
import io.varve.server.cluster.ClusterBed;
import io.varve.server.cluster.ClusterBed.Node;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.GuestSetup;
import io.varve.testkit.QemuGuest;
import io.varve.testkit.QemuTools;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/// A Linux guest checks its own writes over vhost-user-blk through snapshots, merges, kills of the
/// server, a resize, a migration and the restore of its memory. `varve.iterations` is the number of
/// snapshots; the server is killed before every twentieth, beginning with the second.
@Tag("interop")
@Tag("guest")
@Tag("cluster")
class VhostGuestIT {
  private static final int SNAPSHOTS = 5;
  private static final int BETWEEN_KILLS = 20;
  private static final int KEPT = 3;
  private static final long SIZE = 32 << 20;

  /// Needs a larger L1 table.
  private static final long GROWN = 4L << 40;

  @TempDir Path folder;
  private QemuGuest guest;
  private int snapshots = SNAPSHOTS;

  @Test
  void aGuestNoticesNothing() throws IOException {
    String iterations = System.getProperty("varve.iterations", "");
    snapshots = iterations.isBlank() ? SNAPSHOTS : Integer.parseInt(iterations);
    try (MigrationBed bed = new MigrationBed(folder, folder.resolve("pool"))) {
      bed.h1.varve().disks().create("p", "a", DiskSpec.of(SIZE));
      bed.h1.server().exports().attach("p/a");
      guest = QemuGuest.boot(setup(bed.h1));
      try {
        bed.h1.varve().vms().add("vm", "qmp:" + guest.monitor(0));
        snapshotAndKill(bed.h1);

        migrate(bed);
        restoreMemory(bed.h2);
        grow(bed.h2);
        restart(bed.h2);
        hotPlug(bed.h2);
      } finally {
        guest.close();
      }
      ClusterBed.await(
          "the disk is closed",
          () -> Internals.of(bed.h2.varve()).diskHost().attachments().list(at("a")).isEmpty());
      assertThat(QemuTools.require().check(bed.h2.varve().disks().path(at("a"))).corruptions())
          .isZero();
    }
  }

  private static Path socket(Node host) {
    return VhostSockets.path(host.sockets.resolve(ServeLink.DISKS), at("a"));
  }

  private GuestSetup setup(Node host) {
    return GuestSetup.on()
        .withMonitors(2)
        .withWords("disks=1", "lazy=1", "ring=1024", "check=4", "life=" + (900 + 60 * snapshots))
        .withArguments(
            "-object",
            "memory-backend-memfd,id=mem,size=128M,share=on",
            "-machine",
            "memory-backend=mem",
            "-chardev",
            "socket,id=a,reconnect-ms=200,path=" + socket(host),
            "-device",
            "vhost-user-blk-pci,chardev=a");
  }

  /// Waits until every process in the guest has checked more data. A wrong byte ends QEMU. Returns
  /// the size of the disk as the guest sees it.
  private long awaitChecks() {
    String line = "";
    // The first line may be from before the call.
    for (int i = 0; i < 2; i++) {
      guest.forgetLines();
      line = guest.awaitLine("checked ");
    }
    return Long.parseLong(line.replaceFirst(".* of ", "").strip());
  }

  private void snapshot(Varve varve, String name, VmSnapshotSpec spec) throws IOException {
    long before = guest.awaitProgress();
    VmSnapshotOutcome taken = varve.vms().snapshot("vm", name, spec);
    assertThat(taken.troubles()).isEmpty();
    assertThat(taken.excluded()).isEmpty();
    assertThat(taken.reached()).isEqualTo(spec.asked());
    Path file = varve.snapshots().show(at("a@" + name)).file();
    assertThat(GuestNumbers.requireWhole(folder, file)).isGreaterThanOrEqualTo(before);
  }

  private void snapshotAndKill(Node host) throws IOException {
    host.stop();
    ServerProcess server = new ServerProcess(host.home, host.sockets);
    try (Varve varve = Varve.open(EngineConfig.of(host.home, SqliteCatalog.ofHome(host.home)))) {
      List<String> kept = new ArrayList<>();
      for (int i = 1; i <= snapshots; i++) {
        if (i % BETWEEN_KILLS == 2) {
          awaitChecks();
          server.kill();
          server = new ServerProcess(host.home, host.sockets);
          awaitChecks();
        }
        kept.add("s" + i);
        if (i <= SNAPSHOTS || i % BETWEEN_KILLS == 2) {
          snapshot(varve, kept.getLast(), VmSnapshotSpec.PLAIN);
        } else {
          // Reading a snapshot takes longer than all the rest.
          guest.awaitProgress();
          varve.vms().snapshot("vm", kept.getLast(), VmSnapshotSpec.PLAIN);
        }
        if (kept.size() > KEPT) {
          varve.vms().delete("vm", kept.remove(i % KEPT), Duration.ZERO);
          varve.jobs().runAll("p");
        }
      }
      awaitChecks();
    } finally {
      server.close();
    }
    host.start();
    host.awaitSeeing(host, true);
    ClusterBed.await("the merges end", () -> depth(host) == KEPT + 1);
  }

  private static int depth(Node host) {
    return host.call(ExportOperations.LIST_OPEN, new ListOpenDisks()).disks().stream()
        .mapToInt(OpenDisks.Disk::layers)
        .sum();
  }

  private void migrate(MigrationBed bed) throws IOException {
    bed.h1.awaitSeeing(bed.h2, true);
    bed.h2.awaitSeeing(bed.h1, true);
    assertThat(bed.h1.call(MigrationOperations.PREPARE, new MigrateVm("vm", "h2")).vhostSockets())
        .isEqualTo(Map.of("p/a", socket(bed.h2).toString()));
    String memory = "unix:" + bed.h2.sockets.resolve("memory");
    try (QemuGuest source = guest) {
      guest = QemuGuest.start(setup(bed.h2).withArguments("-incoming", "defer"));
      execute(guest, "migrate-incoming", "{\"uri\":\"" + memory + "\"}");
      execute(source, "migrate-set-parameters", "{\"max-bandwidth\":1000000000}");
      execute(source, "migrate", "{\"uri\":\"" + memory + "\"}");
      ClusterBed.await("the migration ends", () -> !status(source).matches("setup|active|device"));
      assertThat(execute(source, "query-migrate", "{}").toString()).contains("completed");
      awaitChecks();
      assertThat(bed.owner("a")).as("its requests are relayed").isEqualTo("h1 MOVING");
      bed.h2.call(MigrationOperations.FINISH, new FinishMigration("vm", "qmp:" + guest.monitor(0)));
    }
    assertThat(bed.owner("a")).isEqualTo("h2 OPEN");
    awaitChecks();
  }

  private static String status(QemuGuest vm) {
    return execute(vm, "query-migrate", "{}").get("status").asString();
  }

  private static JsonNode execute(QemuGuest vm, String command, String arguments) {
    try (SocketChannel monitor = SocketChannel.open(UnixDomainSocketAddress.of(vm.monitor(1)))) {
      monitor.write(
          UTF_8.encode(
              "{\"execute\":\"qmp_capabilities\"}{\"execute\":\"%s\",\"arguments\":%s,\"id\":1}"
                  .formatted(command, arguments)));
      BufferedReader replies = new BufferedReader(Channels.newReader(monitor, UTF_8));
      String reply =
          replies.lines().filter(line -> line.contains("\"id\": 1")).findFirst().orElseThrow();
      return ApiJson.mapper().readTree(reply).required("return");
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private void restoreMemory(Node host) throws IOException {
    Varve varve = host.varve();
    snapshot(varve, "memory", new VmSnapshotSpec(false, true));
    awaitChecks();
    guest.close();
    ClusterBed.await(
        "it is detached",
        () -> Internals.of(varve).diskHost().attachments().list(at("a")).isEmpty());

    varve.vms().revert("vm", "memory", new VmRevertSpec(null, false, true));
    guest = QemuGuest.start(setup(host).withArguments("-incoming", "defer"));
    varve.vms().remove("vm");
    varve.vms().add("vm", "qmp:" + guest.monitor(0));
    varve.vms().resume("vm");
    // Until every buffer of the saved memory has been verified.
    guest.forgetLines();
    long resumed = rounds();
    while (rounds() < resumed + 256) {
      guest.forgetLines();
    }
    snapshot(varve, "resumed", VmSnapshotSpec.PLAIN);
  }

  private long rounds() {
    return Long.parseLong(guest.awaitLine("checked ").replaceFirst(" of .*", ""));
  }

  private void grow(Node host) throws IOException {
    assertThat(host.varve().disks().resize(at("a"), GROWN, false).size()).isEqualTo(GROWN);
    ClusterBed.await("the guest sees the new size", () -> awaitChecks() == GROWN);
    assertThatThrownBy(() -> host.varve().disks().resize(at("a"), SIZE, true))
        .isInstanceOf(RefusedException.class);
  }

  private void hotPlug(Node host) throws IOException {
    host.varve().disks().create("p", "b", DiskSpec.of(SIZE));
    Path socket = host.server().exports().attach("p/b").vhostSocket();
    DiskHost disks = Internals.of(host.varve()).diskHost();

    String device = disks.give("vm", at("b"), socket).device();
    assertThat(host.varve().vms().snapshot("vm", "both", VmSnapshotSpec.PLAIN).disks()).hasSize(2);

    assertThatThrownBy(() -> disks.take("vm", at("a"), host.server().socket()))
        .hasMessageContaining("first disk");
    assertThat(disks.take("vm", at("b"), host.server().socket()).device()).isEqualTo(device);
    awaitChecks();
  }

  private void restart(Node host) {
    long before = guest.awaitProgress();
    host.varve().vms().snapshot("vm", "last", VmSnapshotSpec.PLAIN);
    guest.awaitProgress();
    guest.forgetLines();

    host.varve().vms().revert("vm", "last", new VmRevertSpec(null, true, true));

    assertThat(Long.parseLong(guest.awaitLine("writing after ").strip()))
        .isGreaterThanOrEqualTo(before);
    awaitChecks();
  }
}
