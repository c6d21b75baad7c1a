// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.ToolRun;
import io.varve.tests.Checkout;
import java.io.BufferedReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Runs the first program of `docs/java.md` on a running domain.
@Tag("interop")
@Tag("libvirt")
class JavaQuickStartIT {
  @Test
  void snapshotsRevertsAndClonesADomain() throws Exception {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon)) {
      Path image = bed.folder.resolve("web.qcow2");
      ToolRun.of(List.of("qemu-img", "create", "-f", "qcow2", image.toString(), "8M")).ok();
      ToolRun.of(List.of("qemu-io", "-c", "write -P 1 0 64k", image.toString())).ok();
      LibvirtDaemon.give(image);
      daemon.define("web", image);
      bed.virsh("start", "web");

      Process program = start(bed.folder, "libvirt:" + daemon.uri() + "#web", "p");
      try (BufferedReader out = program.inputReader()) {
        assertThat(out.readLine()).contains("press Enter");
        String write = "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \"%s\"";
        bed.virsh("qemu-monitor-command", "web", "--hmp", write.formatted("write -P 2 0 64k"));
        program.getOutputStream().write('\n');
        program.getOutputStream().close();
        assertThat(out.lines()).containsExactly("virsh start web-test");
        assertThat(program.waitFor()).isZero();
      } finally {
        program.destroyForcibly();
      }

      bed.start("web-test");
      assertThat(bed.virsh("domstate", "web")).contains("running");
      assertReads(bed.file("web"), 1);
      assertReads(bed.file("web-test"), 2);
    }
  }

  private static Process start(Path folder, String domain, String pool) throws IOException {
    String page = Files.readString(Checkout.root().resolve("docs/java.md"));
    Path source = folder.resolve("Vm.java");
    Files.writeString(source, page.split("```java\n")[1].split("```")[0]);
    ProcessBuilder java =
        new ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "--enable-native-access=ALL-UNNAMED",
            "-cp",
            System.getProperty("java.class.path"),
            source.toString(),
            domain,
            pool);
    java.environment().put("VARVE_HOME", folder.resolve("home").toString());
    return java.redirectError(ProcessBuilder.Redirect.INHERIT).start();
  }

  private static void assertReads(Path file, int pattern) throws IOException {
    String read = "read -P %d 0 64k".formatted(pattern);
    ToolRun.of(List.of("qemu-io", "-r", "-U", "-c", read, file.toString())).ok();
  }
}
