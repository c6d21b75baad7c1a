// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;

/// The space of snapshots in `vm show`.
class VmSpaceTest {
  @TempDir Path folder;
  private Cli varve;

  private Cli.Result ok(String line) {
    return varve.ok(line.split(" "));
  }

  @Test
  void aSnapshotFreesWhatVmShowReports() throws IOException {
    varve = new Cli(folder.resolve("home"));
    ok("pool create main " + folder.resolve("main"));
    List<String> disks = List.of("root", "logs");
    disks.forEach(disk -> ok("disk create main/" + disk + " 8M"));
    for (String name : List.of("a", "b")) {
      // Snapshots of single disks belong to the VM only if they have the same time.
      Cli atOnce = new Cli(folder.resolve("home"), Map.of(), InstantSource.fixed(Instant.now()));
      for (String disk : disks) {
        ok("disk write %s 0 --length 1M --pattern %d".formatted(disk, name.codePointAt(0)));
        atOnce.ok("snapshot", "create", disk + "@" + name);
      }
    }
    TestVm vm =
        new TestVm(
            "space",
            disks.stream()
                .map(disk -> Path.of(ok("disk path " + disk).out().strip()))
                .toArray(Path[]::new));
    try {
      ok("vm add shop " + vm.address());
      ok("vm snapshot shop@c --memory");

      JsonNode shown = ok("vm show shop --json").json();
      assertThat(shown.get("snapshotSpace")).hasSize(3);
      assertThat(shown.at("/snapshotSpace/0/allocatedBytes").asLong())
          .isBetween(2L << 20, 3L << 20);
      assertThat(shown.at("/snapshotSpace/0/freedIfDeletedBytes").asLong()).isGreaterThan(2L << 20);
      for (JsonNode space : shown.get("snapshotSpace")) {
        String name = space.get("name").asString();
        JsonNode preview = ok("vm delete shop@" + name + " --dry-run --json").json();
        long freed = preview.get("memoryBytes").asLong();
        for (JsonNode disk : preview.get("previews")) {
          freed += disk.findValue("freedBytes").asLong();
        }
        assertThat(space.get("freedIfDeletedBytes").asLong()).as(name).isEqualTo(freed);
        assertThat(ok("vm show shop -p").out())
            .containsPattern(
                "@%s .* %d +%d ".formatted(name, space.get("allocatedBytes").asLong(), freed));
      }
    } finally {
      vm.end();
    }
  }
}
