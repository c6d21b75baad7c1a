// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/// Scripts and homes of earlier releases keep working with real VMs, schedules, replicas and the
/// server.
///
/// `-Dvarve.listing=write -Dvarve.release=NAME` records the current program as a release.
@Tag("interop")
@Tag("libvirt")
@Tag("essential")
class ReleasedHostIT {
  private static LibvirtDaemon libvirt;

  @BeforeAll
  static void startLibvirt() throws IOException {
    libvirt = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopLibvirt() throws IOException {
    if (libvirt != null) {
      libvirt.close();
    }
  }

  /// A folder that libvirt's QEMU may enter.
  private static Path folder(String name) throws IOException {
    return Files.createDirectory(libvirt.images().resolve(name));
  }

  @Test
  void commandsKeepTheirFieldsColumnsAndExitCodes() throws IOException {
    try (Host host = new Host(folder("tour"), InstantSource.system())) {
      Released.verify("host-answers.txt", new HostTour(host, libvirt).facts());
    }
  }

  static List<Path> archives() throws IOException {
    return Released.archives(
        "host",
        file -> {
          StoredHost.record(file, folder("new"), libvirt);
          libvirt.virsh("undefine", StoredHost.DOMAIN).ok();
        });
  }

  @ParameterizedTest
  @MethodSource("archives")
  void storedHostOpensWholeAndKeepsWorking(Path archive) throws IOException {
    Path folder = folder(archive.getFileName().toString().replace(".tar.gz", ""));
    StoredHost stored = StoredHost.unpack(archive, folder, libvirt);
    if (KilledMigration.isNeeded(folder.resolve("main"))) {
      KilledMigration.run(folder.resolve("home"), stored.clock(Duration.ofHours(1)));
    }
    try (Host host = new Host(folder, stored.clock(Duration.ofHours(1)))) {
      // Recovers the interrupted snapshot. One of fefe6b93 or later is rolled back, because its
      // guest never wrote to the new layer.
      host.ok("vm snapshot cut@after");
      assertReadsAsRecorded(host, stored.digests());
      assertThat(names(host, "vm list")).containsExactly("cut", "inside", "served", "shop", "web");
      assertThat(host.ok("snapshot show main/root@lunch --json").out()).contains("\"lunch\"");
      upkeepContinuesSchedulesAndReplicas(host);
      vmsReturnToTheirSnapshots(host);
      serverExportsTheSameDisks(host);
      assertReadsAsRecorded(
          host,
          stored.digests().stream()
              .filter(line -> line.matches("\\S+@(lunch|one|half) .*"))
              .toList());
      host.ok("doctor --deep");
    } finally {
      libvirt.virsh("undefine", StoredHost.DOMAIN).ok();
    }
    try (Stream<Path> files = Files.walk(folder)) {
      for (Path image : files.filter(file -> file.toString().endsWith(".qcow2")).toList()) {
        QemuTools.require().check(image).assertClean();
      }
    }
  }

  private static void assertReadsAsRecorded(Host host, List<String> digests) {
    assertThat(digests).isNotEmpty();
    for (String line : digests) {
      String state = line.substring(0, line.indexOf(' '));
      assertThat(state + " " + StoredHost.digest(host, state)).isEqualTo(line);
    }
  }

  private static void serverExportsTheSameDisks(Host host) throws IOException {
    host.serve();
    assertThat(host.curl(List.of("http://varve/api/v1/exports")))
        .contains("\"main/data\"", "\"main/data@one\"", "\"usb/root\"")
        .doesNotContain("\"main/root\"", "\"usb/logs\"");
    List<String> io =
        List.of("qemu-io", "-f", "raw", "-c", "read -P 14 64K 128K", "-c", "write -P 21 0 4K");
    ToolRun.of(Stream.concat(io.stream(), Stream.of(host.uri("main/data"))).toList()).ok();
    host.startVm("served", "nbd:main/data");
    host.ok("vm snapshot served@two");
    host.stopVm("served");
  }

  private static void upkeepContinuesSchedulesAndReplicas(Host host) {
    assertThat(names(host, "schedule list")).hasSize(3);
    assertThat(names(host, "replica list")).contains("main/data", "main/root", "main/logs");
    StoredHost.changeScheduledDisks(host, 23);
    host.ok("upkeep");
    for (String disk : List.of("main/root", "main/logs", "main/data")) {
      assertThat(StoredHost.snapshots(host, disk))
          .as("the stored scheduled snapshot of %s, and the next one", disk)
          .filteredOn(name -> name.contains("@auto-"))
          .hasSize(2);
    }
    assertThat(StoredHost.digest(host, "usb/data")).isEqualTo(StoredHost.digest(host, "main/data"));

    host.ok("disk write main/logs 0 --length 4K --pattern 22");
    host.ok("replica send vm:shop usb");
    assertThat(StoredHost.digest(host, "usb/logs")).isEqualTo(StoredHost.digest(host, "main/logs"));
  }

  private static void vmsReturnToTheirSnapshots(Host host) throws IOException {
    host.ok("vm revert shop@lunch --yes");
    assertThat(host.folder().resolve("shop.vars"))
        .as("UEFI variables of the snapshot")
        .hasBinaryContent(IdleQemu.initialFlash());
    host.startVm("shop", "main/root", "main/logs", "incoming");
    host.ok("vm resume shop");
    assertThat(host.json("vm show shop").path("status").asString()).isEqualTo("running");
    host.stopVm("shop");

    host.startVm("inside", "san/db");
    host.ok("vm revert inside@lunch --yes");
    host.stopVm("inside");

    host.ok("vm revert web@one --yes");
    assertThat(libvirt.virsh("domblklist", StoredHost.DOMAIN).ok().out())
        .contains(host.file("main/web"));
    for (String state : List.of("main/root@lunch", "san/db@lunch", "main/web@one")) {
      assertThat(StoredHost.digest(host, state.substring(0, state.indexOf('@'))))
          .isEqualTo(StoredHost.digest(host, state));
    }
  }

  private static List<String> names(Host host, String list) {
    return host.ok(list + " -H").out().lines().map(row -> row.split("\t", -1)[0]).toList();
  }
}
