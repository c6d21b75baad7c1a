// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.testkit.Await;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `vm restore` and `vm verify` with libvirt, on domains whose only guest is their BIOS. The pool
/// `vault` has the replica of `web`, whose disk has ones in `@one` and twos in `@two`.
@Tag("libvirt")
class VmRestoreIT {
  private static LibvirtDaemon libvirt;
  private static LibvirtBed bed;
  private static Cli varve;
  private final List<Process> processes = new ArrayList<>();

  @BeforeAll
  static void replicate() throws IOException {
    libvirt = LibvirtDaemon.start();
    bed = new LibvirtBed(libvirt);
    varve = bed.cli;
    for (String pool : List.of("vault", "new")) {
      LibvirtDaemon.give(Files.createDirectory(bed.folder.resolve(pool)));
      varve.ok("pool", "create", pool, bed.folder.resolve(pool).toString());
    }
    VirtInstall.BIOS.define(
        libvirt,
        "web",
        32,
        """
        <os><bios useserial='yes'/></os>
        <devices>%s<serial type='pty'/></devices>
        <qemu:commandline><qemu:arg value='-no-reboot'/></qemu:commandline>
        """
            .formatted(bed.diskXml("web", "vda")));
    bed.add("web");
    for (String snapshot : List.of("one", "two")) {
      byte[] data = new byte[1 << 20];
      Arrays.fill(data, (byte) (snapshot.equals("one") ? 1 : 2));
      varve.ok(data, "disk", "write", "p/web", "1M");
      varve.ok("vm", "snapshot", "web@" + snapshot);
    }
    varve.ok("replica", "send", "vm:web", "vault");
  }

  @AfterEach
  void endProcesses() {
    processes.forEach(VmRestoreIT::kill);
  }

  @AfterAll
  static void stop() throws IOException {
    try (LibvirtDaemon _ = libvirt;
        LibvirtBed _ = bed) {
      // Closes them in this order.
    }
  }

  private static String[] restore(String source, String name, String... more) {
    return Stream.concat(
            Stream.of(
                "vm", "restore", source, "--pool", "new", "--as", name, "--libvirt", libvirt.uri()),
            Stream.of(more))
        .toArray(String[]::new);
  }

  private static void assertReads(String disk, String... reads) throws IOException {
    Path file = bed.file("new/" + disk);
    QemuTools.require().img("check", "-U", file.toString()).ok();
    for (String read : reads) {
      ToolRun.of(List.of("qemu-io", "-r", "-U", "-c", "read " + read, file.toString())).ok();
    }
  }

  @Test
  void restoresASnapshotBesideItsOriginal() throws IOException {
    assertThat(varve.ok(restore("vault/web@one", "old", "--dry-run")).out())
        .contains("would be restored to @one", "would drop qemu:commandline")
        .doesNotContain("emulator");
    assertThat(varve.ok("disk", "list", "new").out()).doesNotContain("old");

    varve.ok(restore("vault/web@one", "old"));
    assertReads("old", "-P 1 1M 1M");
    assertThat(bed.stored("old"))
        .contains(bed.file("new/old").toString())
        .doesNotContain("no-reboot");
    assertThat(bed.virsh("domuuid", "old")).isNotEqualTo(bed.virsh("domuuid", "web"));
    assertThat(varve.ok("vm", "show", "old").out()).contains("@one", "@two");
    assertThat(varve.run("vm", "verify", "old", "--timeout", "1s").out())
        .as("@two is newer, but not on the current branch")
        .startsWith("old@one");
    assertThat(varve.run(restore("vault/web", "old")).err()).contains("already exists", "--as");

    varve.ok(restore("vault/web", "trusted", "--trust-definition"));
    assertReads("trusted", "-P 2 1M 1M");
    assertThat(bed.stored("trusted")).contains("no-reboot");
  }

  @Test
  void namesWhatTheReplicaHas() {
    assertThat(varve.run(restore("vault/db", "x")).err()).contains("Name one of:", "web");
    assertThat(varve.run(restore("vault/web@three", "x")).err()).contains("@two, @one");
    assertThat(varve.ok("vm", "restore", "--list").out()).doesNotContain("x ");
  }

  /// Starts a live restore whose copy never begins: its second connection hangs. Each other one
  /// runs `copy serve`, and leaves its process id in `NAME.N/pid`.
  private Process startStalled(String name) throws Exception {
    return startStalled("web", name, 2);
  }

  private Process startStalled(String vm, String name, int connection) throws Exception {
    Path ssh = bed.folder.resolve(name + ".ssh");
    Files.writeString(
        ssh,
        """
        for n in $(seq 100); do mkdir %1$s.$n 2>/dev/null && break; done
        echo $$ > %1$s.$n/pid
        [ $n = %4$d ] && exec cat 3>&1 >/dev/null
        exec %2$s --home %3$s/home copy serve vault
        """
            .formatted(
                bed.folder.resolve(name), PackagedProgram.launcher(), bed.folder, connection));
    Process process = start(restore("nas:vault/" + vm, name, "--live"), "bash " + ssh);
    awaitFrom(process, () -> Files.exists(bed.folder.resolve(name + "." + connection + "/pid")));
    return process;
  }

  private Process start(String[] arguments, String ssh) throws IOException {
    List<String> command = new ArrayList<>(List.of(PackagedProgram.launcher().toString()));
    command.addAll(List.of(arguments));
    ProcessBuilder builder =
        new ProcessBuilder(command)
            .redirectErrorStream(true)
            .redirectOutput(bed.folder.resolve("out").toFile());
    builder.environment().putAll(Map.of("VARVE_HOME", bed.folder + "/home", "VARVE_SSH", ssh));
    processes.add(builder.start());
    return processes.getLast();
  }

  private static void kill(Process process) {
    List<ProcessHandle> children = process.descendants().toList();
    process.destroyForcibly().onExit().join();
    children.forEach(ProcessHandle::destroyForcibly);
  }

  private static void await(Callable<Boolean> condition) {
    Await.until("the restore's progress", Duration.ofMinutes(5), condition);
  }

  private static void awaitFrom(Process process, Callable<Boolean> condition) throws Exception {
    await(() -> !process.isAlive() || condition.call());
    assertThat(process.isAlive()).as(Files.readString(bed.folder.resolve("out"))).isTrue();
  }

  /// Sends requests as the guest's disk would.
  private static void guestIo(String vm, String... requests) throws IOException {
    for (String request : requests) {
      String command =
          "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"" + request + '"';
      bed.virsh("qemu-monitor-command", "--hmp", vm, command);
    }
  }

  private static String state(String vm) throws IOException {
    return bed.virsh("domstate", vm, "--reason").strip();
  }

  @Test
  void aLiveRestoreSurvivesItsConnectionAndItsProcess() throws Exception {
    Process command = startStalled("live");
    guestIo("live", "write -P 7 1M 4k");
    long connection = Long.parseLong(Files.readString(bed.folder.resolve("live.1/pid")).strip());
    ProcessHandle.of(connection).orElseThrow().destroyForcibly();
    // Less than a subcluster, so QEMU reads the rest from the replica.
    guestIo("live", "write -P 8 1536k 512", "write -z 1920k 128k", "flush");
    assertThat(bed.folder.resolve("live.3")).as("a new connection").exists();
    assertThat(varve.run("vm", "restore", "--abort", "live", "--yes").err())
        .contains("another process");

    kill(command);
    guestIo("live", "write -P 9 4M 64k", "flush");
    // The BIOS reads the boot sector again.
    bed.virsh("reset", "live");
    await(() -> state("live").equals("paused (I/O error)"));
    assertThat(varve.ok("metrics").out())
        .contains("varve_vm_restore_interrupted{pool=\"new\",vm=\"live\"} 1");
    assertThat(varve.run("vm", "restore", "--abort", "live", "--yes").err()).contains("is running");

    Process server =
        start(
            new String[] {"serve", "--listen", bed.folder + "/s"},
            "bash " + bed.folder + "/live.ssh");
    awaitFrom(server, () -> !varve.ok("vm", "restore", "--list").out().contains("live"));
    assertThat(state("live")).startsWith("running");
    assertThat(bed.virsh("dumpxml", "live")).doesNotContain("nbd", "restoring");
    assertThat(bed.stored("live"))
        .contains(bed.file("new/live").toString())
        .doesNotContain("error_policy");
    guestIo("live", "write -P 10 5M 4k", "flush");
    varve.ok("vm", "snapshot", "live@after");
    bed.virsh("destroy", "live");
    assertReads(
        "live",
        "-P 7 1M 4k",
        "-P 2 1028k 508k",
        "-P 8 1536k 512",
        "-P 2 1573376 65024",
        "-P 0 1920k 128k",
        "-P 9 4M 64k",
        "-P 10 5M 4k");
    assertThat(varve.ok("disk", "read", "new/live@two", "1M", "1M").bytes()).containsOnly(2);
  }

  @Test
  void anIncompleteDiskIsRefusedAndKeepsTheWritesOfAGuestThatIsOff() throws Exception {
    Process command = startStalled("off");
    guestIo("off", "write -P 7 1M 4k", "write -z 1920k 128k", "flush");
    kill(command);
    bed.virsh("destroy", "off");
    // With its overlay in use, the next attempt copies the disk and then cannot switch to it.
    Path overlay = Path.of(bed.virsh("domblklist", "off").strip().split("\\s+", -1)[1]);
    try (FileStorage _ = FileStorage.open(overlay, FileAccess.READ_WRITE, LockMode.WRITER)) {
      Process blocked = start(restore("vault/web", "off"), "");
      awaitFrom(
          blocked, () -> Files.readString(bed.folder.resolve("out")).contains("keeps trying"));
      kill(blocked);
    }
    assertThat(varve.run("disk", "show", "new/off").out()).contains("incomplete");
    for (String refused :
        List.of("snapshot create new/off@x", "check new/off", "replica send new/off p")) {
      Cli.Result result = varve.run(refused.split(" "));
      assertThat(result.code()).as(refused).isNotZero();
      assertThat(result.err()).as(refused).contains("incomplete", "--resume off");
    }

    assertThat(varve.run("snapshot", "delete", "vault/web@two", "--yes").err())
        .contains("live restore of off");

    varve.ok(restore("vault/web", "off"));
    assertThat(holds()).doesNotContain("off on");
    assertThat(state("off")).startsWith("shut off");
    assertReads("off", "-P 7 1M 4k", "-P 2 1028k 892k", "-P 0 1920k 128k");
    varve.ok("check", "new/off");
    assertThat(bed.stored("off")).contains(bed.file("new/off").toString());
  }

  private static String holds() {
    return varve.ok("snapshot", "list", "vault/web", "--json").out();
  }

  /// Aborts a restore of [#startStalled], which ends its hold over ssh.
  private void abort(String vm) throws Exception {
    assertThat(holds()).contains(vm + " on");
    String[] arguments = {"vm", "restore", "--abort", vm, "--yes"};
    assertThat(start(arguments, "bash " + bed.folder.resolve(vm + ".ssh")).waitFor()).isZero();
    assertThat(holds()).doesNotContain(vm + " on");
  }

  @Test
  void anAbortedRestoreLeavesNothing() throws Exception {
    kill(startStalled("gone"));
    bed.virsh("destroy", "gone");
    abort("gone");
    assertThat(bed.virsh("list", "--all", "--name")).doesNotContain("gone");
    assertThat(bed.folder.resolve("new/restoring")).isEmptyDirectory();
    assertThat(varve.ok("vm", "restore", "--list").out()).doesNotContain("gone");
  }

  @Test
  void aBootTestIsRecordedWithItsSnapshot() throws IOException {
    assertThat(varve.ok("vm", "verify", "web@one", "--pattern", "Booting from Hard").out())
        .contains("web@one: booted");
    Cli.Result failed = varve.run("vm", "verify", "web", "--timeout", "1s");
    assertThat(failed.code()).isEqualTo(1);
    assertThat(failed.out()).contains("web@two: did not boot", "no guest agent");
    assertThat(varve.ok("vm", "show", "web").out()).contains("@one boots", "@two does not boot");
    assertThat(varve.ok("metrics").out())
        .contains("varve_vm_verify_failed{pool=\"p\",vm=\"web\"} 1");
  }

  @Test
  void upkeepReportsAReplicaThatDoesNotBootOncePerInterval() {
    varve.ok(
        "vm",
        "verify",
        "vault/web",
        "--every",
        "1y",
        "--timeout",
        "1s",
        "--libvirt",
        libvirt.uri());
    Cli.Result upkeep = varve.run("upkeep", "vault");
    assertThat(upkeep.code()).isEqualTo(1);
    assertThat(upkeep.out() + upkeep.err()).contains("@two does not boot", "no guest agent");
    varve.ok("upkeep", "vault");
    assertThat(varve.ok("vm", "verify", "--list").out())
        .contains("vault/web@two", "is tested every 1y; !");
    varve.ok("vm", "verify", "vault/web", "--every", "never");
    assertThat(varve.ok("vm", "verify", "--list").out()).doesNotContain("is tested");
  }

  @Test
  void aKilledBootTestLeavesNoDomainAndNoFile() throws Exception {
    Process command = start(new String[] {"vm", "verify", "web"}, "");
    awaitFrom(
        command,
        () -> bed.virsh("list", "--name").contains("varve-verify") && workFiles().isEmpty());
    assertThat(
            bed.virsh(
                    "domblklist",
                    bed.virsh("list", "--name")
                        .lines()
                        .filter(name -> name.startsWith("varve-verify"))
                        .findFirst()
                        .orElseThrow())
                .strip())
        .as("AppArmor's virt-aa-helper reads images by their suffix")
        .endsWith(".qcow2");
    kill(command);
    await(() -> !bed.virsh("list", "--all", "--name").contains("varve-verify"));
    assertThat(workFiles()).isEmpty();
    varve.ok("doctor", "p");
  }

  @Test
  void aLiveRestoreLeavesItsReplicaBeforeALongHistory() throws Exception {
    bed.define("busy", "<devices>" + bed.diskXml("busy", "vda") + "</devices>");
    for (int i = 1; i <= 8; i++) {
      varve.ok("disk", "write", "p/busy", "0", "--pattern", "0x0" + i, "--length", "8M");
      varve.ok("vm", "snapshot", "busy@s" + i);
    }
    varve.ok("replica", "send", "vm:busy", "vault");

    kill(startStalled("busy", "early", 3));
    assertThat(bed.virsh("dumpxml", "early")).doesNotContain("nbd", "restoring");
    assertThat(varve.ok("snapshot", "list", "new/early").out())
        .contains("@s8")
        .doesNotContain("@s7");
    guestIo("early", "write -P 9 0 4k", "flush");

    varve.ok(restore("vault/busy", "early"));
    bed.virsh("destroy", "early");
    assertReads("early", "-P 9 0 4k", "-P 8 1M 7M");
    for (int i = 1; i <= 8; i++) {
      assertThat(varve.ok("disk", "read", "new/early@s" + i, "0", "4K").bytes()).containsOnly(i);
    }
  }

  @Test
  void anAbortKeepsAVmThatLacksOnlyItsHistory() throws Exception {
    kill(startStalled("web", "spared", 3));
    bed.virsh("destroy", "spared");
    abort("spared");
    varve.ok("vm", "snapshot", "spared@after");
    assertReads("spared", "-P 2 1M 1M");
  }

  private static List<Path> workFiles() throws IOException {
    try (Stream<Path> files = Files.walk(bed.folder.resolve("pool/work"))) {
      return files.filter(Files::isRegularFile).toList();
    }
  }
}
