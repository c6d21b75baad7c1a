// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.LayerFormat;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import io.varve.testkit.Tools;
import io.varve.testkit.UnixSocket;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The tools of libnbd, and fio with it, as clients of our server.
@Tag("interop")
class LibnbdPeersIT {
  @TempDir Path folder;
  private Path image;

  @BeforeEach
  void makesAnImage() throws IOException {
    image = folder.resolve("disk.qcow2");
    QemuTools.require().img("create", "-q", "-f", "qcow2", image.toString(), "64M").ok();
    run("qemu-io", "-c", "write -P 5 1M 2M", image.toString());
    run("qemu-img", "bitmap", "--add", image.toString(), "since");
    run("qemu-io", "-c", "write -P 6 4M 64k", image.toString());
  }

  private static String run(String... command) throws IOException {
    return ToolRun.of(List.of(command)).ok().out();
  }

  @Test
  void nbdinfoSeesWhatTheExportCanDo() throws IOException {
    Tools.require("nbdinfo");
    try (ServedDisk disk = ServedDisk.of(image, LayerFormat.QCOW2)) {
      assertThat(run("nbdinfo", disk.uri()))
          .contains("export-size: 67108864", "qemu:dirty-bitmap:since", "can_multi_conn: true")
          .contains("can_fast_zero: true", "block_size_maximum: 33554432");
      assertThat(run("nbdinfo", "--map", disk.uri()))
          .containsPattern("1048576 +2097152 +0 +data")
          .containsPattern("3145728 +1048576 +3 +hole,zero");
      assertThat(run("nbdinfo", "--map=qemu:dirty-bitmap:since", disk.uri()))
          .containsPattern("4194304 +65536 +1 +dirty");
      assertThat(run("nbdinfo", "--map=qemu:allocation-depth", disk.uri()))
          .containsPattern("1048576 +2097152 +1 +local");
    }
  }

  @Test
  void nbdcopyCopiesBothWays() throws IOException {
    Tools.require("nbdcopy");
    Path copy = folder.resolve("copy.raw");
    try (ServedDisk disk = ServedDisk.of(image, LayerFormat.QCOW2)) {
      run("nbdcopy", disk.uri(), copy.toString());
      run("qemu-img", "compare", "-f", "raw", "-F", "raw", copy.toString(), disk.uri());
      Files.write(copy, new byte[1 << 20]);
      run("qemu-img", "resize", "-q", "-f", "raw", copy.toString(), "64M");
      run("qemu-io", "-f", "raw", "-c", "write -P 9 8M 8M", copy.toString());
      run("nbdcopy", copy.toString(), disk.uri());
    }
    run("qemu-img", "compare", "-f", "raw", "-F", "qcow2", copy.toString(), image.toString());
  }

  @Test
  void fioReadsBackWhatItWroteOverFourConnections() throws IOException {
    Tools.require("fio");
    Assumptions.assumeTrue(run("fio", "--enghelp").contains("nbd"), "this fio is without NBD");
    try (ServedDisk disk = ServedDisk.of(image, LayerFormat.QCOW2)) {
      run(
          "fio",
          "--name=job",
          "--ioengine=nbd",
          "--uri=" + disk.uri(),
          "--rw=randwrite",
          "--bsrange=512-128k",
          "--iodepth=16",
          "--numjobs=4",
          "--size=16M",
          "--offset_increment=16M",
          "--verify=crc32c",
          "--fsync=32",
          "--aux-path=" + folder);
    }
    QemuTools.require().check(image).assertClean();
  }

  /// qemu-storage-daemon reads from our server, and offers what it reads to nbdinfo.
  @Test
  void theStorageDaemonIsAClientToo() throws Exception {
    Path socket = folder.resolve("daemon.sock");
    try (ServedDisk disk = ServedDisk.of(image, LayerFormat.QCOW2)) {
      Process daemon =
          new ProcessBuilder(
                  "qemu-storage-daemon",
                  "--blockdev",
                  "driver=nbd,node-name=disk,export=disk,server.type=unix,server.path="
                      + disk.socket,
                  "--nbd-server",
                  "addr.type=unix,addr.path=" + socket,
                  "--export",
                  "type=nbd,id=e,node-name=disk,name=disk,writable=on")
              .start();
      try {
        UnixSocket.await(socket, daemon::isAlive);
        String through = "nbd+unix:///disk?socket=" + socket;
        run("qemu-io", "-f", "raw", "-c", "write -P 3 32M 3M", "-c", "flush", through);
        run("qemu-img", "compare", "-f", "raw", "-F", "raw", through, disk.uri());
      } finally {
        daemon.destroy();
        daemon.waitFor();
      }
    }
    assertThat(run("qemu-io", "-c", "read -P 3 32M 3M", image.toString())).doesNotContain("failed");
  }
}
