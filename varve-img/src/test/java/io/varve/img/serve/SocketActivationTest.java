// SPDX-License-Identifier: Apache-2.0
package io.varve.img.serve;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.img.program.QemuNbd;
import io.varve.testkit.Tools;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// libnbd starts `qemu-nbd` by the socket activation protocol of systemd.
@Timeout(120)
class SocketActivationTest {
  @TempDir Path folder;

  @BeforeAll
  static void requireNbdinfo() {
    Tools.require("nbdinfo");
  }

  private String nbdinfo(String... options) throws Exception {
    Path image = Files.write(folder.resolve("disk.raw"), new byte[1 << 20]);
    List<String> command = new ArrayList<>(List.of("nbdinfo", "--size", "--", "["));
    command.addAll(
        List.of(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "--enable-native-access=ALL-UNNAMED",
            "-cp",
            System.getProperty("java.class.path") + ":" + System.getProperty("jdk.module.path", ""),
            QemuNbd.class.getName(),
            "-f",
            "raw"));
    command.addAll(List.of(options));
    command.addAll(List.of(image.toString(), "]"));
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    try {
      return new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    } finally {
      process.destroy();
    }
  }

  @Test
  void servesOnThePassedSocket() throws Exception {
    assertThat(nbdinfo()).isEqualTo("1048576\n");
  }

  @Test
  void refusesAnAddressOfItsOwn() throws Exception {
    assertThat(nbdinfo("-k", folder.resolve("s").toString()))
        .contains("Unix socket can't be set when using socket activation");
  }
}
