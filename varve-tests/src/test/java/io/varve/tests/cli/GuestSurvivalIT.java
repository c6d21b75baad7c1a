// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.api.system.AttentionItem;
import io.varve.testkit.Await;
import io.varve.testkit.GuestNumbers;
import io.varve.testkit.LibvirtDaemon;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A guest survives the reads of its disks on the distribution's own QEMU, and one that fails
/// during a read is reported.
@Tag("libvirt")
@Tag("essential")
class GuestSurvivalIT {
  private static LibvirtDaemon daemon;
  private DirectBed bed;
  private MirrorBed vms;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.startWithStockQemu();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new DirectBed(daemon);
    vms = bed.vms;
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  @Test
  void aWritingGuestWithAnIoThreadSurvivesReadsAndKills() throws IOException {
    daemon.defineGuest(
        "db", "", vms.image("a.qcow2", "-f qcow2 %s 64M"), vms.image("b.qcow2", "-f qcow2 %s 64M"));
    vms.edit(
        "db",
        xml ->
            xml.replace("<os>", "<iothreads>1</iothreads><os>")
                .replace("type='qcow2'", "type='qcow2' iothread='1'"));
    vms.virsh("start db");
    daemon.console("db").awaitLine("writing after ");
    daemon.console("db").awaitProgress();
    long qemu = bed.qemuPid("db");
    long sockets = sockets(qemu);

    bed.protect("db", "");
    daemon.console("db").awaitProgress();
    bed.killBackup("db", "read", 1);
    daemon.console("db").awaitProgress();
    bed.killBackupAndWatchdog("db", "read", 1);
    daemon.console("db").awaitProgress();
    // A second export of a disk would crash QEMU at the end of about one job in a hundred.
    assertThat(vms.virsh("qemu-monitor-command db query-block-exports").split("node-name", -1))
        .hasSize(1 + 2);
    vms.ok("vm snapshot db@last");
    daemon.console("db").awaitProgress();

    assertThat(bed.qemuPid("db")).isEqualTo(qemu);
    assertThat(sockets(qemu)).isEqualTo(sockets);
    List<byte[]> disks = bed.restored("usb", "db", "last");
    long first = GuestNumbers.of(Files.write(bed.host.folder.resolve("a"), disks.get(0))).last();
    long second = GuestNumbers.of(Files.write(bed.host.folder.resolve("b"), disks.get(1))).last();
    assertThat(first).isPositive().isBetween(second, second + 1);
  }

  private static long sockets(long process) throws IOException {
    long sockets = 0;
    try (Stream<Path> descriptors = Files.list(Path.of("/proc/%d/fd".formatted(process)))) {
      for (Path each : descriptors.toList()) {
        sockets += Files.readSymbolicLink(each).toString().startsWith("socket:") ? 1 : 0;
      }
    }
    return sockets;
  }

  private void crash(long qemu) {
    ProcessHandle.of(qemu).ifPresent(ProcessHandle::destroyForcibly);
    Await.until("the crash", () -> vms.isOff("web"));
  }

  @Test
  void aCrashDuringADirectBackupIsReported() throws IOException {
    bed.startWithData("web", "web.raw", 4);
    bed.protect("web", "--no-bitmaps");
    long qemu = bed.qemuPid("web");
    // The watchdog notices first, and takes the deleted scratch file for a lack of space.
    Closeable crash =
        DirectBed.atCall(
            1,
            () -> {
              crash(qemu);
              vms.awaitWatchdog("web");
            });

    assertThatThrownBy(() -> bed.backUp("web", "a", "read", crash))
        .hasMessageContaining("VM 'web' crashed while its disks were read");
    assertThat(vms.problems())
        .map(AttentionItem::toString)
        .anyMatch(text -> text.contains("crashed"));
  }

  @Test
  void aStopDuringADirectBackupIsNotTakenForALackOfSpace() throws IOException {
    bed.startWithData("web", "web.raw", 4);
    bed.protect("web", "--no-bitmaps");
    Closeable stop =
        DirectBed.atCall(
            1,
            () -> {
              vms.virsh("destroy web");
              vms.awaitWatchdog("web");
            });

    assertThatThrownBy(() -> bed.backUp("web", "a", "read", stop))
        .hasMessageContaining("the VM was stopped");
  }

  /// At `snapshot`, the mirrors have all of their data.
  @ParameterizedTest
  @ValueSource(strings = {"copy", "snapshot"})
  void aCrashDuringAPullIsReported(String step) throws IOException {
    bed.startWithData("web", "web.raw", 4);
    vms.protect("web", "");
    long qemu = bed.qemuPid("web");

    assertThatThrownBy(() -> vms.pull("web", "a", step, () -> crash(qemu)))
        .hasMessageContaining("VM 'web' crashed while its disks were read");
  }
}
