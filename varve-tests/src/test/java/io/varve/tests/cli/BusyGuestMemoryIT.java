// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmSession;
import io.varve.engine.vm.GuestPhase;
import io.varve.engine.vm.SwitchOrder;
import io.varve.engine.vm.VmState;
import io.varve.testkit.Await;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import io.varve.testkit.UnixSocket;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/// The guest changes its memory faster than QEMU saves it, under a downtime limit of 1 ms.
@Tag("libvirt")
class BusyGuestMemoryIT {
  private static final int RAM_MIB = 128;
  private static final long RAM = (long) RAM_MIB << 20;
  private static final long POOL_BYTES = 2L << 30;

  /// Enters unreal mode, and increments one word of each page from 1 to 120 MiB, without end.
  private static final String BOOT_CODE =
      "fa31c08ed8e4920c02e6920f0116607c0f20c00c010f22c0bb08008edb66bf00001000"
          + "6766ff076681c7001000006681ff0000800772ecebe4";

  /// The descriptor of the GDT, and its null and flat data segments.
  private static final String BOOT_GDT = "0f00687c000000000000000000000000ffff00000092cf00";

  enum Hypervisor {
    LIBVIRT,
    QEMU
  }

  private static LibvirtDaemon daemon;
  private LibvirtBed bed;
  private ScratchFileSystem pool;
  private Process qemu;
  private String address;

  @BeforeAll
  static void startLibvirt() throws IOException {
    daemon = LibvirtDaemon.startCountingWithoutHook();
  }

  @AfterAll
  static void stopLibvirt() throws IOException {
    daemon.close();
  }

  @BeforeEach
  void createDisk() throws IOException {
    bed = new LibvirtBed(daemon);
    pool = ScratchFileSystem.tmpfs(bed.folder, POOL_BYTES);
    ByteBuffer image = ByteBuffer.allocate(1 << 20);
    image.put(0, HexFormat.of().parseHex(BOOT_CODE)).put(0x60, HexFormat.of().parseHex(BOOT_GDT));
    image.putShort(510, (short) 0x55aa);
    ok("pool create small " + pool.root().resolve("pool"));
    ok("disk import small/db " + Files.write(bed.folder.resolve("boot.raw"), image.array()));
    LibvirtDaemon.give(bed.file("db"));
  }

  @AfterEach
  void close() throws IOException {
    if (qemu != null) {
      qemu.destroyForcibly().onExit().join();
    }
    bed.close();
    pool.close();
  }

  private String ok(String line) {
    return bed.cli.ok(line.split(" ")).out();
  }

  private void start(Hypervisor hypervisor) throws IOException {
    long pid;
    if (hypervisor == Hypervisor.LIBVIRT) {
      String devices = "<devices>" + LibvirtBed.diskXml(bed.file("db"), "vda") + "</devices>";
      VirtInstall.BIOS.define(daemon, "db", RAM_MIB, devices);
      bed.virsh("start", "db");
      bed.virsh("migrate-setmaxdowntime", "db", "1");
      address = "libvirt:" + daemon.uri() + "#db";
      String uuid = bed.virsh("domuuid", "db").strip();
      pid =
          ProcessHandle.allProcesses()
              .filter(each -> each.info().commandLine().orElse("").contains("-uuid " + uuid))
              .findFirst()
              .orElseThrow()
              .pid();
    } else {
      Path monitor = bed.folder.resolve("db.qmp");
      // Auto-converge rules out a background snapshot, as a kernel without userfaultfd does.
      String command =
          "qemu-system-x86_64 -accel tcg -m %d -nodefaults -display none"
              + " -global migration.x-downtime-limit=1 -global migration.x-auto-converge=on"
              + " -global migration.x-cpu-throttle-initial=1 -global migration.max-cpu-throttle=1"
              + " -drive if=virtio,format=qcow2,file=%s -qmp unix:%s,server=on,wait=off";
      qemu =
          new ProcessBuilder(command.formatted(RAM_MIB, bed.file("db"), monitor).split(" "))
              .inheritIO()
              .start();
      UnixSocket.await(monitor, qemu::isAlive);
      address = "qmp:" + monitor;
      pid = qemu.pid();
    }
    Await.until("the guest has touched its memory", () -> anonymousBytes(pid) > RAM);
    ok("vm add db " + address);
  }

  private static long anonymousBytes(long pid) throws IOException {
    String status = Files.readString(Path.of("/proc/" + pid + "/status"));
    return Long.parseLong(status.replaceAll("(?s).*RssAnon:\\s*(\\d+).*", "$1")) << 10;
  }

  private long used() {
    return POOL_BYTES - pool.root().toFile().getUsableSpace();
  }

  private VmState state() throws IOException {
    try (VmSession session = VmConnector.hypervisor("db", address)) {
      return session.vm().state();
    }
  }

  @ParameterizedTest
  @EnumSource
  void theGuestIsPausedUntilItsMemoryIsSaved(Hypervisor hypervisor) throws IOException {
    start(hypervisor);

    ok("vm snapshot db@one --memory");

    // Three times its RAM, and what QEMU writes until the pause takes effect.
    assertThat(used()).isBetween(RAM / 2, 8 * RAM);
    assertThat(state()).isEqualTo(VmState.RUNNING);
    if (hypervisor == Hypervisor.LIBVIRT) {
      ok("vm revert db@one --resume --yes");
      assertThat(state()).isEqualTo(VmState.RUNNING);
    }
  }

  @ParameterizedTest
  @EnumSource
  void theReserveStaysFree(Hypervisor hypervisor) throws IOException {
    start(hypervisor);
    ok("pool set small --reserve " + (POOL_BYTES - RAM));
    assertThat(bed.cli.run("vm", "snapshot", "db@one", "--memory").err())
        .contains("the memory of VM 'db' needs 192 MiB");

    ok("pool set small --reserve " + (POOL_BYTES - 2 * RAM));
    ok("vm snapshot db@one --memory");
    assertThat(used()).as("one pass over a paused guest").isLessThan(RAM + RAM / 4);

    // Other writers may use up the space after that check.
    Path folder = Files.createDirectory(pool.root().resolve("state"));
    LibvirtDaemon.give(folder);
    SwitchOrder order =
        new SwitchOrder(false, folder.resolve("memory"), null, null, POOL_BYTES - used() - RAM / 3);
    try (VmSession session = VmConnector.hypervisor("db", address)) {
      assertThatThrownBy(() -> session.vm().switchTo(List.of(), order))
          .hasMessageContaining("no space left in the pool");
    }
    assertThat(folder.resolve("memory")).doesNotExist();
    assertThat(state()).isEqualTo(VmState.RUNNING);
  }

  /// A second pause would replace the first in the outcome.
  @Test
  void aGuestThatWasPausedForTheWholeSaveIsNotPausedAgain() throws IOException {
    start(Hypervisor.LIBVIRT);
    Path folder = Files.createDirectory(pool.root().resolve("state"));
    LibvirtDaemon.give(folder);
    Path memory = folder.resolve("memory");
    long before = daemon.calls("virDomainSuspend");
    try (VmSession session = VmConnector.hypervisor("db", address)) {
      // The guest runs only for a moment before the job ends.
      for (int i = 0; i < 6; i++) {
        session
            .vm()
            .switchTo(List.of(), new SwitchOrder(false, memory, null, null, POOL_BYTES - 2 * RAM));
        Files.delete(memory);
      }
    }
    assertThat(daemon.calls("virDomainSuspend")).isEqualTo(before);
    assertThat(state()).isEqualTo(VmState.RUNNING);
  }

  private Process startSaving() throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder(
            PackagedProgram.launcher().toString(), "vm", "snapshot", "db@one", "--memory");
    builder.environment().put("VARVE_HOME", bed.folder.resolve("home").toString());
    Process command = builder.start();
    while (used() < RAM / 8 && command.isAlive()) {
      Thread.onSpinWait();
    }
    return command;
  }

  /// Ctrl-Z stops the command, but not the hypervisor's save.
  @Test
  void aStoppedCommandContinuesToLimitTheSave() throws Exception {
    start(Hypervisor.LIBVIRT);
    Process command = startSaving();
    try {
      ToolRun.of(List.of("kill", "-STOP", String.valueOf(command.pid()))).ok();
      Await.until("the command ends", () -> !command.isAlive());
      assertThat(command.exitValue()).isZero();
      assertThat(used()).isLessThan(8 * RAM);
    } finally {
      command.destroyForcibly();
    }
  }

  @ParameterizedTest
  @EnumSource
  void theSaveOfAKilledCommandEnds(Hypervisor hypervisor) throws Exception {
    start(hypervisor);
    Process command = startSaving();
    List<ProcessHandle> watchdogs = command.children().toList();
    command.destroyForcibly().waitFor();

    assertThat(watchdogs).isNotEmpty();
    AtomicLong peak = new AtomicLong();
    Await.until(
        "the save is cancelled",
        () -> {
          peak.accumulateAndGet(used(), Math::max);
          return watchdogs.stream().allMatch(each -> each.info().commandLine().isEmpty());
        });
    assertThat(peak.get()).isLessThan(POOL_BYTES);
    if (hypervisor == Hypervisor.LIBVIRT) {
      // The job ends a moment after libvirt has deleted the file.
      assertThat(used() < RAM / 8 || bed.virsh("domjobinfo", "db").contains("None")).isTrue();
    } else {
      try (VmSession session = VmConnector.hypervisor("db", address)) {
        assertThat(session.vm().migration().phase()).isEqualTo(GuestPhase.RUNNING);
      }
    }
    Await.until("the guest runs", () -> state() == VmState.RUNNING);
    ok("vm snapshot db@two --memory");
    assertThat(used()).isLessThan(8 * RAM);
  }
}
