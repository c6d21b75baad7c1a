// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import tools.jackson.databind.JsonNode;

/// Configurations of plain QEMU against snapshot, delete, clone and revert. In the arguments,
/// `DISK` stands for the disk's file.
@Tag("interop")
@Timeout(300)
@Tag("slow")
class QmpMatrixIT {
  private static final String MONITOR = "-qmp unix:vm.qmp,server=on,wait=off ";
  private static final String PLAIN = "-drive file=DISK,format=qcow2,if=virtio,id=d";
  private static final String IMAGE =
      "-blockdev driver=qcow2,node-name=image,file.driver=file,file.filename=DISK";

  @TempDir Path folder;
  private Cli varve;
  private QemuTools tools;

  @BeforeEach
  void createPool() {
    tools = QemuTools.require();
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "a", "4M");
  }

  private Path file(String disk) {
    return Path.of(varve.ok("disk", "path", disk).out().strip());
  }

  private BareQemu start(String arguments) throws IOException {
    String expanded =
        arguments
            .replace("PLAIN", PLAIN)
            .replace("IMAGE", IMAGE)
            .replace("RELATIVE", folder.relativize(file("a")).toString())
            .replace("DISK", file("a").toString())
            .replace("HERE", folder.toString());
    return new BareQemu(folder, (arguments.contains("vm.qmp") ? "" : MONITOR) + expanded);
  }

  private void addVm() {
    varve.ok("vm", "add", "web", "--qmp", folder.resolve("vm.qmp").toString());
  }

  @ParameterizedTest(name = "{0}")
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          defaults          | PLAIN
          tuned drive       | -drive file=DISK,if=virtio,cache=directsync,file.aio=native,discard=unmap,detect-zeroes=unmap,cache-size=2M,refcount-cache-size=512k,file.locking=on,iops=9000,werror=stop
          separate nodes    | -blockdev file,node-name=f,filename=DISK,aio=threads -blockdev {"driver":"qcow2","node-name":"n","file":"f","discard":"unmap","cache-size":2097152,"cache":{"no-flush":true}} -device ide-hd,drive=n
          filter nodes      | -object throttle-group,id=g,x-iops-total=9000 IMAGE,discard=unmap -blockdev throttle,node-name=t,throttle-group=g,file=image -blockdev copy-on-read,node-name=c,file=t,discard=unmap -device virtio-blk,drive=c
          filter in a drive | -object throttle-group,id=g -drive driver=throttle,throttle-group=g,file.driver=qcow2,file.file.filename=DISK,file.cache-size=2M,if=virtio
          scsi iothread     | -object iothread,id=io IMAGE -device virtio-scsi-pci,iothread=io -device scsi-hd,drive=image
          virtio iothread   | -object iothread,id=io -drive file=DISK,if=none,id=d -device virtio-blk-pci,iothread=io,drive=d
          nvme              | -drive file=DISK,if=none,id=n -device nvme,serial=1,drive=n,id=n
          usb               | -usb IMAGE -device usb-storage,drive=image
          pretty monitor    | -qmp-pretty unix:vm.qmp,server=on,wait=off PLAIN
          """)
  void keepsDataAndSettings(String name, String arguments) throws IOException {
    try (BareQemu qemu = start(arguments)) {
      addVm();
      List<String> settings = settings(qemu);
      qemu.io("write -P 1 0 64k");
      assertThat(varve.ok("vm", "snapshot", "web@one", "--json").json().get("troubles")).isEmpty();
      assertThat(settings(qemu)).as("%s after a snapshot", name).isEqualTo(settings);

      qemu.io("write -P 2 64k 64k");
      varve.ok("vm", "snapshot", "web@two");
      qemu.io("write -P 3 128k 64k");
      varve.ok("vm", "snapshot", "web@three");
      varve.ok("snapshot", "delete", "a@two", "--yes");
      assertThat(openFiles(qemu)).as("%s has reloaded its chain", name).allMatch(Files::exists);
      assertThat(settings(qemu)).as("%s after a merge", name).isEqualTo(settings);
      varve.ok("clone", "fast", "a@three", "copy");

      qemu.io("write -P 4 0 64k");
      varve.ok("vm", "revert", "web@one", "--restart", "--discard", "--yes");
      qemu.awaitEvent("RESET");
      assertThat(qemu.status()).isEqualTo("running");
      assertThat(openFiles(qemu)).containsOnly(file("a"), snapshot("a@one"));
      assertThat(settings(qemu)).as("%s after a revert", name).isEqualTo(settings);

      qemu.io("write -P 5 64k 64k");
      varve.ok("vm", "snapshot", "web@four");
      assertThat(settings(qemu)).as("%s after a revert and a snapshot", name).isEqualTo(settings);
      qemu.quit();
    }
    assertHolds(file("a"), 1, 5);
    assertHolds(file("copy"), 1, 2, 3);
    for (Path layer : layers()) {
      tools.check(layer).assertClean();
    }
  }

  /// What QEMU shows of the first disk's settings. Most can only be seen in the error that `reopen`
  /// returns for a conflicting option.
  private static List<String> settings(BareQemu qemu) throws IOException {
    List<String> settings = new ArrayList<>();
    JsonNode backend = qemu.ask("query-block").get(0);
    settings.add("error policy " + backend.has("io-status"));
    for (String field : List.of("iops", "group")) {
      settings.add(field + " " + backend.get("inserted").get(field));
    }
    JsonNode nodes = qemu.ask("query-named-block-nodes", "{'flat': true}");
    for (JsonNode at = qemu.ask("query-blockstats").get(0); at != null; at = at.get("parent")) {
      String name = at.get("node-name").asString();
      JsonNode node =
          nodes
              .valueStream()
              .filter(n -> n.get("node-name").asString().equals(name))
              .findAny()
              .get();
      settings.add(node.get("drv") + " " + node.get("cache") + " " + node.get("detect_zeroes"));
      for (String probe :
          List.of(
              "detect-zeroes=unmap",
              "l2-cache-size=4M",
              "aio=native",
              "aio=threads",
              "locking=on")) {
        String error = qemu.human("qemu-io %s \"reopen -o %s,varve=on\"".formatted(name, probe));
        settings.add(probe + ": " + error.replaceAll("node '.*'", "node").strip());
      }
    }
    return settings;
  }

  private static List<Path> openFiles(BareQemu qemu) throws IOException {
    return qemu.ask("query-named-block-nodes", "{'flat': true}")
        .valueStream()
        .filter(node -> node.get("drv").asString().equals("file"))
        .map(node -> Path.of(node.get("file").asString()))
        .toList();
  }

  private static String root(BareQemu qemu) throws IOException {
    return qemu.ask("query-blockstats").get(0).get("node-name").asString();
  }

  private Path snapshot(String name) {
    return Path.of(varve.ok("snapshot", "show", name, "--json").json().get("file").asString());
  }

  private List<Path> layers() throws IOException {
    try (Stream<Path> files = Files.list(folder.resolve("main/layers"))) {
      return files.filter(file -> file.toString().endsWith(".qcow2")).sorted().toList();
    }
  }

  /// @param patterns the byte that fills each 64 KiB from the start; the rest is zero
  private void assertHolds(Path image, int... patterns) throws IOException {
    byte[] expected = new byte[4 << 20];
    for (int i = 0; i < patterns.length << 16; i++) {
      expected[i] = (byte) patterns[i >> 16];
    }
    tools.assertSame(image, "qcow2", Files.write(folder.resolve("expected"), expected), "raw");
  }

  @ParameterizedTest(name = "{0}")
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          copy-on-read=on | PLAIN,copy-on-read=on
          locking=off     | PLAIN,file.locking=off
          preallocate     | -blockdev qcow2,node-name=n,file.driver=preallocate,file.file.driver=file,file.file.filename=DISK -device virtio-blk,drive=n
          blkdebug        | -drive file=blkdebug::DISK,format=qcow2,if=virtio
          relative path   | -drive file=RELATIVE,if=virtio
          """)
  void refusesASnapshotThatQemuCouldNotFollow(String reason, String arguments) throws IOException {
    try (BareQemu qemu = start(arguments)) {
      addVm();
      assertRefused(qemu, reason, "vm", "snapshot", "web@one");
      qemu.io("write -P 1 0 64k");
      qemu.quit();
    }
    assertHolds(file("a"), 1);
  }

  private void assertRefused(BareQemu qemu, String reason, String... command) throws IOException {
    List<Path> layers = layers();
    List<Path> open = openFiles(qemu);
    String status = qemu.status();
    Cli.Result result = varve.run(command);
    assertThat(result.code()).as(result.out()).isNotZero();
    assertThat(result.err().replaceAll("\\s+", " ")).contains(reason);
    assertThat(layers()).isEqualTo(layers);
    assertThat(openFiles(qemu)).isEqualTo(open);
    assertThat(qemu.status()).isEqualTo(status);
  }

  @ParameterizedTest(name = "{0}")
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          'blkdebug' filter | IMAGE -blockdev blkdebug,node-name=b,image=image -device virtio-blk,drive=b
          -no-reboot        | -no-reboot PLAIN
          reboot=shutdown   | -action reboot=shutdown PLAIN
          flash memory      | -S -drive file=DISK,format=qcow2,if=pflash
          """,
      quoteCharacter = '"')
  void takesSnapshotsButRefusesARestart(String reason, String arguments) throws IOException {
    try (BareQemu qemu = start(arguments)) {
      addVm();
      varve.ok("vm", "snapshot", "web@one");
      assertRefused(qemu, reason, "vm", "revert", "web@one", "--restart", "--yes");
    }
  }

  @Test
  void waitsForExportsJobsAndMigrations() throws IOException {
    String[] revert = {"vm", "revert", "web@one", "--restart", "--yes"};
    try (BareQemu qemu = start("PLAIN -blockdev null-co,node-name=target,size=4194304");
        ServerSocketChannel deaf = ServerSocketChannel.open(StandardProtocolFamily.UNIX)) {
      addVm();
      varve.ok("vm", "snapshot", "web@one");
      String node = root(qemu);
      String socket = "{'type': 'unix', 'data': {'path': '%s'}}".formatted(folder.resolve("nbd"));
      qemu.ask("nbd-server-start", "{'addr': %s}".formatted(socket));
      qemu.ask("block-export-add", "{'type': 'nbd', 'id': 'e', 'node-name': '%s'}".formatted(node));
      assertRefused(qemu, "exports disk d", revert);
      qemu.ask("nbd-server-stop");

      qemu.ask("blockdev-backup", "{'device': 'd', 'target': 'target', 'sync': 'none'}");
      assertRefused(qemu, "block job", revert);
      assertRefused(qemu, "block jobs", "vm", "snapshot", "web@two");
      qemu.ask("block-job-cancel", "{'device': 'd'}");
      qemu.awaitEvent("BLOCK_JOB_CANCELLED");

      deaf.bind(UnixDomainSocketAddress.of(folder.resolve("deaf")));
      qemu.ask("migrate-set-parameters", "{'max-bandwidth': 1}");
      qemu.ask("migrate", "{'uri': 'unix:%s'}".formatted(folder.resolve("deaf")));
      assertRefused(qemu, "being migrated", revert);
      assertRefused(qemu, "being migrated", "vm", "snapshot", "web@two", "--memory");
      assertThat(qemu.ask("query-migrate").get("status").asString()).isIn("setup", "active");
    }
  }

  @Test
  void revertsAVmThatWasNeverSnapshottedWhileItRan() throws IOException {
    varve.ok("snapshot", "create", "a@one");
    try (BareQemu qemu = start("IMAGE -device virtio-blk,drive=image")) {
      addVm();
      qemu.ask("set-action", "{'reboot': 'shutdown'}");
      qemu.io("write -P 1 0 64k");
      varve.ok("vm", "revert", "web@one", "--restart", "--discard", "--yes");
      qemu.awaitEvent("RESET");
      assertThat(openFiles(qemu)).containsOnly(file("a"), snapshot("a@one"));
      assertThat(qemu.status()).isEqualTo("running");
    }
  }

  @Test
  void revertsAnImageOfAnExternalPool() throws IOException {
    Path images = Files.createDirectory(folder.resolve("images"));
    varve.ok("pool", "create", "outer", images.toString(), "--kind", "external");
    varve.ok("disk", "create", "outer/b", "4M");
    String arguments =
        "-object iothread,id=io -object throttle-group,id=g IMAGE,cache-size=2097152"
            + " -blockdev throttle,node-name=t,throttle-group=g,file=image"
            + " -device virtio-scsi-pci,iothread=io -device scsi-hd,drive=t";
    try (BareQemu qemu = start(arguments.replace("IMAGE", IMAGE.replace("DISK", "" + file("b"))))) {
      addVm();
      List<String> settings = settings(qemu);
      qemu.io("write -P 1 0 64k");
      varve.ok("vm", "snapshot", "web@one");
      for (int i = 0; i < 2; i++) {
        qemu.io("write -P 2 0 128k");
        varve.ok("vm", "revert", "web@one", "--restart", "--discard", "--yes");
        assertThat(settings(qemu)).isEqualTo(settings);
      }
      qemu.ask("block_resize", "{'node-name': '%s', 'size': 8388608}".formatted(root(qemu)));
      assertRefused(qemu, "8388608 bytes now", "vm", "revert", "web@one", "--restart", "--yes");
      qemu.ask("block_resize", "{'node-name': '%s', 'size': 4194304}".formatted(root(qemu)));
      varve.ok("vm", "snapshot", "web@two", "--memory");
      qemu.io("write -P 3 0 128k");
      varve.ok("vm", "revert", "web@two", "--yes");
      varve.ok("snapshot", "delete", "b@one", "--yes");
      assertThat(qemu.status()).isEqualTo("running");
      qemu.quit();
    }
    assertHolds(file("b"), 1);
    tools.check(file("b")).assertClean();
  }

  @Test
  void aHotPluggedDiskKeepsWhatCanBeDeterminedAndTheRestIsNamed() throws IOException {
    try (BareQemu qemu = start("")) {
      qemu.ask(
          "blockdev-add",
          """
          {'driver': 'qcow2', 'node-name': 'n', 'cache': {'direct': true},
           'file': {'driver': 'file', 'filename': '%s', 'aio': 'native', 'locking': 'on'}}\
          """
              .formatted(file("a")));
      qemu.ask("device_add", "{'driver': 'virtio-blk-pci', 'id': 'late', 'drive': 'n'}");
      addVm();
      List<String> settings = settings(qemu);
      assertThat(varve.ok("vm", "snapshot", "web@one", "--memory", "--json").out())
          .contains("late was not found on QEMU's command line", "hot-plugged devices: late");
      assertThat(settings(qemu)).isEqualTo(settings);

      varve.ok("disk", "create", "b", "4M");
      qemu.human("drive_add 0 if=none,id=b,copy-on-read=on,file=" + file("b"));
      qemu.ask("device_add", "{'driver': 'virtio-blk-pci', 'drive': 'b'}");
      assertRefused(qemu, "copy-on-read=on", "vm", "snapshot", "web@two");
    }
  }

  @Test
  void namesDisksThatAreNotFiles() throws IOException {
    Path storage = Files.createDirectory(folder.resolve("storage"));
    try (BareQemu server = new BareQemu(storage, "-blockdev null-co,node-name=n,size=4194304")) {
      String address = "{'type': 'unix', 'data': {'path': '%s'}}".formatted(storage.resolve("nbd"));
      server.ask("nbd-server-start", "{'addr': %s}".formatted(address));
      server.ask(
          "block-export-add", "{'type': 'nbd', 'id': 'n', 'node-name': 'n', 'writable': true}");
      server.ask(
          "block-export-add",
          """
          {'type': 'vhost-user-blk', 'id': 'v', 'node-name': 'n', 'writable': true,
           'addr': {'type': 'unix', 'path': '%s'}}\
          """
              .formatted(storage.resolve("vhost")));
      String arguments =
          "-S PLAIN -drive"
              + " file=nbd+unix:///n?socket=HERE/storage/nbd,format=raw,if=virtio,id=remote -drive"
              + " driver=null-co,if=virtio,id=nothing -chardev socket,id=c,path=HERE/storage/vhost"
              + " -device vhost-user-blk-pci,chardev=c,id=bypass";
      try (BareQemu _ = start(arguments)) {
        addVm();
        String exclusions = "--exclude remote --exclude nothing --exclude bypass";
        assertThat(varve.refused(1, "vm", "snapshot", "web@one").err()).contains(exclusions);

        Cli.Result result = varve.ok(("vm snapshot web@one " + exclusions).split(" "));
        assertThat(result.out() + result.err()).contains("remote", "nothing", "bypass");
      }
    }
  }

  @Test
  void resumesMemoryBehindARelativeMonitorPath() throws IOException {
    // A socket name that is not UTF-8 can only come from a shell.
    Process other =
        new ProcessBuilder(
                "sh",
                "-c",
                "exec qemu-system-x86_64 -M none -display none -qmp stdio"
                    + " -qmp \"unix:$(printf 'caf\\351'),server=on,wait=off\"")
            .directory(folder.toFile())
            .start();
    try {
      assertThat(other.getInputStream().read()).isEqualTo('{');
      try (BareQemu qemu = start("PLAIN")) {
        addVm();
        qemu.ask("migrate-set-capabilities", capability(true));
        assertRefused(qemu, "mapped-ram", "vm", "snapshot", "web@one", "--memory");
        qemu.ask("migrate-set-capabilities", capability(false));
        varve.ok("vm", "snapshot", "web@one", "--memory");
        qemu.quit();
      }
      varve.ok("vm", "revert", "web@one", "--yes");
      try (BareQemu qemu = start("PLAIN -incoming defer")) {
        varve.ok("vm", "resume", "web");
        assertThat(qemu.status()).isEqualTo("running");
      }
    } finally {
      other.destroyForcibly();
    }
  }

  private static String capability(boolean state) {
    return "{'capabilities': [{'capability': 'mapped-ram', 'state': %s}]}".formatted(state);
  }
}
