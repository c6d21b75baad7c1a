// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Runs the first pass of the watchdog's script, with a `stat` that counts its calls and reports a
/// given free space.
class BackupWatchdogTest {
  private static final long MIB = 1 << 20;
  private static final int DISKS = 30;

  @TempDir Path folder;

  @Test
  void aPassCostsTheSameForAnyNumberOfDisks() throws Exception {
    assertThat(firstPass(1000 * MIB, 0, true)).isEqualTo("ready");

    // The device, the sizes, the free space, and the space of all jobs.
    assertThat(Files.readAllLines(folder.resolve("calls"))).hasSize(4);
  }

  @Test
  void theWindowsOfAllDisksTogetherLeaveTheFloor() throws Exception {
    assertThat(firstPass(100 * MIB, (100 - DISKS) * MIB, false)).isEqualTo("ready");
    assertThat(firstPass(100 * MIB, (100 - DISKS) * MIB + 1, false)).isEqualTo("full");
  }

  @Test
  void theWindowsTakeAtMostHalfOfSharedSpace() throws Exception {
    assertThat(firstPass(2 * DISKS * MIB, 0, true)).isEqualTo("ready");
    assertThat(firstPass(2 * DISKS * MIB - 1, 0, true)).isEqualTo("full");
  }

  /// Each disk has an empty scratch file and a window of 1 MiB.
  private String firstPass(long free, long floor, boolean shared)
      throws IOException, InterruptedException {
    Path job = Files.createTempDirectory(folder, "job");
    Path tools = Files.createDirectory(job.resolve("bin"));
    tool(tools, "virsh", "exit 1");
    tool(tools, "systemctl", "echo running");
    tool(tools, "fallocate", "exit 0");
    tool(
        tools,
        "stat",
        "echo >>'%s'; [ \"$1\" = -f ] && echo %d || PATH=${PATH#*:} exec stat \"$@\""
            .formatted(folder.resolve("calls"), free));
    List<String> command =
        new ArrayList<>(
            List.of(
                "bash",
                "-c",
                BackupWatchdog.script(),
                "watchdog",
                "test:///default",
                "web",
                Files.createDirectory(job.resolve("domain-1-web")).toString(),
                "job",
                Long.toString(floor),
                shared ? "shared" : ""));
    for (int i = 0; i < DISKS; i++) {
      command.add(
          "%d:%d:%s".formatted(100 * MIB, MIB, Files.createFile(job.resolve("scratch " + i))));
    }
    // The input is complete from the start, so there is no second pass.
    Path input = Files.writeString(job.resolve("input"), "done\n");
    ProcessBuilder builder = new ProcessBuilder(command).redirectInput(input.toFile());
    builder.environment().put("PATH", tools + ":" + System.getenv("PATH"));
    Process process = builder.redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    process.waitFor();
    return output.strip();
  }

  private static void tool(Path tools, String name, String script) throws IOException {
    Path file = Files.writeString(tools.resolve(name), "#!/bin/sh\n" + script + "\n");
    Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
  }
}
