// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.QemuTools;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/// Compaction by hand and by policy, as a user types it; QEMU judges what is left.
class CompactionIT {
  @TempDir Path folder;
  private Cli varve = new Cli(Path.of("."));

  /// A deleted disk that two clones read; the first MiB of it neither does.
  @BeforeEach
  void pool() {
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "main/d", "16M");
    write("d", "0", 'A', 3 << 20);
    varve.ok("snapshot", "create", "d@s");
    varve.ok("clone", "fast", "d@s", "a");
    varve.ok("clone", "fast", "d@s", "b");
    varve.ok("disk", "delete", "d", "--with-snapshots", "--yes");
    write("a", "0", 'B', 1 << 20);
    write("b", "0", 'C', 2 << 20);
  }

  private void write(String disk, String at, char value, int length) {
    varve.ok(
        String.valueOf(value).repeat(length).getBytes(StandardCharsets.US_ASCII),
        "disk",
        "write",
        disk,
        at);
  }

  private void requireSame() throws IOException {
    QemuTools qemu = QemuTools.require();
    try (Stream<Path> files = Files.list(folder.resolve("main").resolve("layers"))) {
      for (Path file : files.toList()) {
        qemu.check(file).assertClean();
      }
    }
    Path a = Path.of(varve.ok("disk", "show", "a", "--json").json().get("file").asString());
    qemu.io(a, List.of("read -P 66 0 1M", "read -P 65 1M 2M", "read -P 0 3M 13M"));
    Path b = Path.of(varve.ok("disk", "show", "b", "--json").json().get("file").asString());
    qemu.io(b, List.of("read -P 67 0 2M", "read -P 65 2M 1M", "read -P 0 3M 13M"));
  }

  @Test
  void saysWhatItWouldDoAndDoesThat() throws IOException {
    JsonNode plan = varve.ok("pool", "compact", "main", "-n", "--json").json();
    assertThat(plan.get("freedBytes").asLong()).isEqualTo(1 << 20);
    assertThat(plan.get("steps").get(0).get("kind").asString()).isEqualTo("reclaim");
    assertThat(plan.get("steps").get(0).get("job").isNull()).isTrue();
    assertThat(varve.ok("pool", "compact", "main").out()).contains("done; 1 MiB freed");
    assertThat(varve.ok("pool", "compact", "main").out()).contains("nothing to compact");
    requireSame();
  }

  @Test
  void thePolicyWorksWhenJobsAreRunAndTellsOfDeepDisks() throws IOException {
    assertThat(varve.ok("job", "run").out()).doesNotContain("reclaim");
    varve.ok("pool", "set", "main", "--compact-depth", "2", "--compact-dead", "30%");
    assertThat(varve.ok("pool", "show", "main").out()).contains("at 30% unreferenced data or more");
    assertThat(varve.ok("job", "run").out()).contains("reclaim of unreferenced data");
    requireSame();
    assertThat(varve.run("doctor", "main").code()).isZero();
    Cli.Result third = varve.ok("snapshot", "create", "a@one");
    assertThat(third.err()).contains("3 layers, more than the limit of 2");
    assertThat(varve.ok("disk", "show", "a").out()).contains("more than the limit of 2");
    Cli.Result doctor = varve.run("doctor", "main", "--json");
    assertThat(doctor.code()).isEqualTo(4);
    assertThat(doctor.out()).contains("deep-chain");
    varve.ok("pool", "set", "main", "--compact-depth", "off");
    assertThat(varve.run("doctor", "main").code()).isZero();
    varve.refused(2, "pool", "set", "main");
    varve.refused(2, "pool", "set", "main", "--compact-dead", "many");
  }
}
