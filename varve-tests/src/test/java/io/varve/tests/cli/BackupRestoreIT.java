// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Await;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.Restic;
import io.varve.testkit.ToolRun;
import io.varve.testkit.VirtInstall;
import java.io.Closeable;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Boots a guest from its backup: live, as a boot test, and with only restic and virsh.
@Tag("libvirt")
class BackupRestoreIT {
  /// A boot sector that copies the disk's second sector to its third, and halts.
  private static final String BOOT = "31c08ec0bb0080b80102b90200b600cd13b80103b90300cd13f4ebfd";

  private static final String BOOTING = "Booting from Hard";
  private static final String SOURCE = "repo::offsite/web";

  private static LibvirtDaemon libvirt;
  private static LibvirtBed bed;
  private static Cli varve;
  private static Path repository;

  @BeforeAll
  static void backUp() throws IOException {
    libvirt = LibvirtDaemon.start();
    bed = new LibvirtBed(libvirt);
    varve = bed.cli;
    VirtInstall.BIOS.define(
        libvirt,
        "web",
        32,
        "<os><bios useserial='yes'/></os><devices>%s<serial type='pty'/></devices>"
            .formatted(bed.diskXml("web", "vda")));
    bed.add("web");
    Path pool = Files.createDirectory(bed.folder.resolve("new"));
    LibvirtDaemon.give(pool);
    varve.ok("pool", "create", "new", pool.toString());
    repository = bed.folder.resolve("repository");
    Path password = Files.writeString(bed.folder.resolve("password"), Restic.PASSWORD + "\r\n");
    assertThat(
            varve
                .ok(
                    "repo",
                    "add",
                    "offsite",
                    repository.toString(),
                    "--password-file",
                    password.toString())
                .out())
        .contains("copy of the password outside this host");

    byte[] data = new byte[1 << 20];
    new Random(51).nextBytes(data);
    varve.ok(data, "disk", "write", "p/web", "2M");
    varve.ok("backup", "create", "vm:web", "offsite");
    byte[] sectors = Arrays.copyOf(HexFormat.of().parseHex(BOOT), 1024);
    sectors[510] = 0x55;
    sectors[511] = (byte) 0xaa;
    Arrays.fill(sectors, 512, 1024, (byte) 7);
    varve.ok(sectors, "disk", "write", "p/web", "0");
    varve.ok("vm", "snapshot", "web@bootable");
    assertThat(varve.ok("backup", "create", "vm:web", "offsite").out())
        .startsWith("web@bootable: backed up");
  }

  @AfterAll
  static void stop() throws IOException {
    try (LibvirtDaemon _ = libvirt;
        LibvirtBed _ = bed) {
      // Closes them in this order.
    }
  }

  private static void await(Callable<Boolean> condition) {
    Await.until("the restore's progress", Duration.ofMinutes(5), condition);
  }

  private static boolean hasWritten(String vm) throws IOException {
    return bed.virsh("list", "--name").lines().anyMatch(vm::equals)
        && bed.virsh("domblkstat", vm, "vda").contains("wr_bytes 512");
  }

  /// Replaces the first backup's data with a FIFO, whose opening blocks, until the result is
  /// closed.
  private static Closeable stallDownloads() throws IOException {
    Path pack = largestPack();
    Path aside = Files.move(pack, bed.folder.resolve("pack"));
    ToolRun.of(List.of("mkfifo", pack.toString())).ok();
    Path fifo = Files.createLink(bed.folder.resolve("fifo"), pack);
    return () -> {
      Files.move(aside, pack, StandardCopyOption.ATOMIC_MOVE);
      new RandomAccessFile(fifo.toFile(), "rw").close();
      Files.delete(fifo);
    };
  }

  /// Like [#stallDownloads] for up to 45 s, by a write lease. The pack keeps its size, which a boot
  /// test checks.
  private static Closeable leaseData() throws IOException {
    // 1024 is F_SETLEASE.
    String script =
        "$SIG{IO} = 'IGNORE'; open(F, '<', shift) && fcntl(F, 1024, F_WRLCK) or die $!;"
            + " syswrite(STDOUT, 'x'); <STDIN>";
    Process holder =
        new ProcessBuilder("perl", "-MFcntl", "-e", script, largestPack().toString())
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    assertThat(holder.getInputStream().read()).isEqualTo('x');
    return holder::destroy;
  }

  private static Path largestPack() throws IOException {
    try (Stream<Path> files = Files.walk(repository.resolve("data"))) {
      return files.max(Comparator.comparingLong(file -> file.toFile().length())).orElseThrow();
    }
  }

  @Test
  void aGuestBootsBeforeItsDiskIsCopied() throws Exception {
    Closeable stall = stallDownloads();
    CompletableFuture<Cli.Result> restore =
        CompletableFuture.supplyAsync(
            () ->
                varve.run(
                    "vm",
                    "restore",
                    SOURCE,
                    "--pool",
                    "new",
                    "--as",
                    "live",
                    "--live",
                    "--libvirt",
                    libvirt.uri()),
            task -> Thread.ofPlatform().daemon().start(task));
    try (stall) {
      await(() -> restore.isDone() || hasWritten("live"));
      assertThat(restore).isNotDone();
    }
    Cli.Result result = restore.get(2, TimeUnit.MINUTES);
    assertThat(result.code()).as(result.err()).isZero();
    bed.virsh("destroy", "live");
    byte[] expected = varve.ok("disk", "read", "p/web", "0", "3M").bytes();
    Arrays.fill(expected, 1024, 1536, (byte) 7);
    assertThat(varve.ok("disk", "read", "new/live", "0", "3M").bytes()).isEqualTo(expected);
  }

  @Test
  void anInterruptedLiveRestoreOutlastsItsBackup() throws Exception {
    List<String> command = new ArrayList<>(List.of(PackagedProgram.launcher().toString()));
    command.addAll(List.of("--home", bed.folder + "/home", "vm", "restore", SOURCE, "--live"));
    command.addAll(List.of("--pool", "new", "--as", "held", "--libvirt", libvirt.uri()));
    try (Closeable _ = stallDownloads()) {
      Process restore = new ProcessBuilder(command).start();
      try {
        await(() -> !restore.isAlive() || hasWritten("held"));
        assertThat(restore.isAlive()).isTrue();
      } finally {
        restore.destroyForcibly().waitFor();
      }
    }
    bed.virsh("destroy", "held");
    Restic restic = new Restic(repository.toString());
    varve.ok("backup", "delete", "offsite", "web@bootable", "--yes");
    restic.run("prune", "--max-unused", "0").ok();
    assertThat(varve.ok("backup", "list", "offsite").out()).doesNotContain("bootable");

    Cli.Result resumed = varve.run("vm", "restore", "--resume", "held");
    varve.ok("backup", "create", "vm:web", "offsite");
    assertThat(resumed.code()).as(resumed.err()).isZero();
    byte[] expected = varve.ok("disk", "read", "p/web", "0", "3M").bytes();
    Arrays.fill(expected, 1024, 1536, (byte) 7);
    assertThat(varve.ok("disk", "read", "new/held", "0", "3M").bytes()).isEqualTo(expected);
    assertThat(restic.run("snapshots").ok().out()).doesNotContain("varve-hold");
  }

  private static String[] verify(String pattern, String... more) {
    return Stream.concat(
            Stream.of(
                "vm",
                "verify",
                SOURCE,
                "--pool",
                "new",
                "--pattern",
                pattern,
                "--libvirt",
                libvirt.uri()),
            Stream.of(more))
        .toArray(String[]::new);
  }

  /// Kills a boot test that cannot pass, once the output of `listing` names its VM.
  private static void killBootTest(String... listing) throws Exception {
    List<String> command = new ArrayList<>(KillCliIT.program());
    command.addAll(List.of(verify("never printed", "--home", bed.folder + "/home")));
    Process test = new ProcessBuilder(command).inheritIO().start();
    try {
      await(() -> !test.isAlive() || varve.ok(listing).out().contains("web-verify-"));
      varve.run("upkeep");
      assertThat(test.isAlive()).isTrue();
    } finally {
      test.destroyForcibly().waitFor();
    }
    assertThat(varve.ok(listing).out()).contains("web-verify-");
    // libvirt destroys the guest only after it has finished starting it.
    await(() -> !bed.virsh("list", "--all", "--name").contains("varve-verify-"));
    Cli.Result upkeep = varve.run("upkeep");
    assertThat(varve.ok("disk", "list").out())
        .as("after: %s%s", upkeep.out(), upkeep.err())
        .doesNotContain("verify");
    assertThat(varve.ok("vm", "restore", "--list").out()).doesNotContain("verify");
  }

  @Test
  void upkeepDeletesTheDisksOfAKilledBootTestButNotOfARunningOne() throws Exception {
    try (Closeable _ = leaseData()) {
      killBootTest("vm", "restore", "--list");
    }
    killBootTest("disk", "list");
  }

  @Test
  void aScheduledBootTestFailsUntilTheBackupBootsAgain() throws IOException {
    varve.ok(verify(BOOTING, "--every", "1d"));
    Path pack = largestPack();
    Path aside = Files.move(pack, bed.folder.resolve("pack"));
    try {
      assertThat(varve.run("upkeep").code()).isOne();
    } finally {
      Files.move(aside, pack);
    }
    assertThat(varve.run("status", "--json").out())
        .contains(
            "the boot test of its backup failed", "varve vm verify " + SOURCE + " --pool new");
    assertThat(varve.ok(verify(BOOTING)).out()).startsWith("web@bootable: booted");
    assertThat(varve.run("status", "--json").out()).doesNotContain("boot test of its backup");

    varve.ok(verify(BOOTING, "--every", "1w"));
    assertThat(varve.run("upkeep").out()).contains(SOURCE, "@bootable boots");
    assertThat(varve.ok("disk", "list").out()).doesNotContain("verify");
    varve.ok("vm", "verify", SOURCE, "--every", "never");
    assertThat(varve.ok("vm", "verify", "--list", "--json").json().path("schedules")).isEmpty();
  }

  /// `GuideIT` runs the guide's commands for this, on a disk that does not boot.
  @Test
  void resticAndVirshAreEnough() throws Exception {
    Path target = bed.folder.resolve("restored");
    new Restic(repository.toString())
        .run("restore", "latest", "--tag", "vm:web", "--target", target.toString())
        .ok();
    Path image = target.resolve("vda.raw");
    LibvirtDaemon.give(target);
    LibvirtDaemon.give(image);
    bed.virsh("undefine", "web");
    bed.virsh("define", target.resolve("definition").toString());
    bed.virsh("detach-disk", "web", "vda", "--config");
    bed.virsh("attach-disk", "web", image.toString(), "vda", "--subdriver", "raw", "--config");
    bed.virsh("start", "web");
    await(() -> hasWritten("web"));
    bed.virsh("destroy", "web");
  }
}
