// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// The files that ESXi and Hyper-V make at snapshots become snapshots, by one command.
@Tag("interop")
class ForeignSnapshotsIT {
  private static final int FOOTER = 512;

  @TempDir Path root;
  private final QemuTools qemu = QemuTools.require();
  private Cli varve = new Cli(Path.of("."));

  @BeforeEach
  void pool() {
    varve = new Cli(root.resolve("home"));
    varve.ok("pool", "create", "main", root.resolve("main").toString());
  }

  private Path image(String name, String format, String... options) throws IOException {
    List<String> words = new ArrayList<>(List.of("create", "-q", "-f", format));
    words.addAll(List.of(options));
    words.addAll(List.of(root.resolve(name).toString(), "8M"));
    qemu.img(words.toArray(String[]::new)).ok();
    return root.resolve(name);
  }

  private void write(Path file, String format, String what) throws IOException {
    List<String> line = List.of("qemu-io", "-f", format, "-c", "write -P " + what, file.toString());
    ToolRun.of(line, root, "").ok();
  }

  private String read(String disk, String at) {
    return varve.ok("disk", "read", disk, at, "1").out();
  }

  @Test
  void snapshotsOfEsxi() throws IOException {
    Path base = image("web.vmdk", "vmdk");
    write(base, "vmdk", "65 0 1M");
    Path first = image("web-000001.vmdk", "vmdk", "-b", base.toString(), "-F", "vmdk");
    write(first, "vmdk", "66 64k 64k");
    Path second = image("web-000002.vmdk", "vmdk", "-b", first.toString(), "-F", "vmdk");
    write(second, "vmdk", "67 2M 64k");

    assertThat(varve.ok("disk", "import", "main/web", second.toString()).out())
        .contains("with 2 snapshots: @web, @web-000001");
    assertThat(read("web", "0") + read("web", "64k") + read("web", "2M")).isEqualTo("ABC");
    assertThat(read("web@web-000001", "64k") + read("web@web-000001", "2M")).isEqualTo("B\0");
    assertThat(read("web@web", "64k")).isEqualTo("A");
    assertThat(varve.ok("disk", "import", "main/old", base.toString()).out())
        .contains("web-000001.vmdk in the same directory is an overlay of it");
  }

  @Test
  void theBaseOfALibvirtSnapshotIsNotTakenForTheDisk() throws IOException {
    Path base = image("web.qcow2", "qcow2");
    Path first = image("web.s1", "qcow2", "-b", base.toString(), "-F", "qcow2");
    Path second = image("web.s2", "qcow2", "-b", first.toString(), "-F", "qcow2");
    assertThat(varve.ok("disk", "import", "main/old", base.toString()).out())
        .contains("web.s1 in the same directory is an overlay of it");
    assertThat(varve.refused(1, "disk", "adopt", "main/web", base.toString()).err())
        .contains("name the top file, which the VM opens: " + second);
    assertThat(varve.ok("disk", "adopt", "main/web", second.toString()).out())
        .contains("point the VM at the new file", "s|" + second + "'|");
  }

  /// Hyper-V is not here, so a VHD of QEMU is made to what it writes at a checkpoint.
  @Test
  void checkpointsOfHyperV() throws IOException {
    Path base = image("web 1.vhd", "vpc", "-o", "force_size=on");
    write(base, "vpc", "65 0 8M");
    Path newer = image("web 1_3F25.avhd", "vpc", "-o", "force_size=on");
    write(newer, "vpc", "66 2M 2M");
    layOn(newer, base, "C:\\VMs\\web 1.vhd");

    assertThat(varve.ok("disk", "import", "main/web", newer.toString()).out())
        .contains("with 1 snapshot: @web-1");
    assertThat(read("web", "0") + read("web", "2M") + read("web", "4M")).isEqualTo("ABA");
    assertThat(read("web@web-1", "2M")).isEqualTo("A");
    assertThat(varve.ok("disk", "import", "main/old", base.toString()).out())
        .contains("web 1_3F25.avhd in the same directory is an overlay of it");

    Files.move(base, root.resolve("other.vhd"));
    assertThat(varve.refused(1, "disk", "import", "main/d", newer.toString()).err())
        .contains("web 1.vhd' is missing", "copy all of its files into one directory");
  }

  /// Makes a VHD a differencing one, whose blocks hold all of their sectors.
  private static void layOn(Path file, Path parent, String name) throws IOException {
    ByteBuffer all = ByteBuffer.wrap(Files.readAllBytes(file));
    ByteBuffer header = all.slice(FOOTER, 1024);
    header.put(40, Files.readAllBytes(parent), 68, 16);
    header.put(64, name.getBytes(StandardCharsets.UTF_16BE));
    sum(header, 36);
    sum(all.slice(0, FOOTER).putInt(60, 4), 64);
    all.put(all.capacity() - FOOTER, all, 0, FOOTER);
    Files.write(file, all.array());
  }

  private static void sum(ByteBuffer part, int at) {
    int sum = 0;
    part.putInt(at, 0);
    for (int i = 0; i < part.capacity(); i++) {
      sum += part.get(i) & 0xff;
    }
    part.putInt(at, ~sum);
  }
}
