// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Snapshots that are found, described and deleted by what is known of them.
class RemarksTest {
  @TempDir Path folder;
  private Cli varve;

  @BeforeEach
  void disks() {
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "main/root", "1M");
    varve.ok("disk", "create", "main/logs", "1M");
  }

  private String names(String... filter) {
    String[] all = new String[filter.length + 3];
    System.arraycopy(new String[] {"snapshot", "find", "-H"}, 0, all, 0, 3);
    System.arraycopy(filter, 0, all, 3, filter.length);
    return varve.ok(all).out().lines().map(line -> line.split("\t")[0]).toList().toString();
  }

  @Test
  void aVmsSnapshotIsOneLine() throws IOException {
    Path root = Path.of(varve.ok("disk", "path", "root").out().strip());
    Path logs = Path.of(varve.ok("disk", "path", "logs").out().strip());
    TestVm vm = new TestVm("remarked", root, logs);
    varve.ok("vm", "add", "shop", vm.address());
    varve.ok("vm", "snapshot", "shop@one", "--expires", "2d", "-m", "both");
    varve.ok("snapshot", "create", "root@two");
    assertThat(names()).isEqualTo("[VM shop@one, main/root@two]");
    assertThat(varve.ok("snapshot", "find", "vm:shop").out()).contains("both; expires");
    vm.end();
  }

  @Test
  void manyAreDeletedByNumberAgeAndPattern() {
    for (int i = 1; i <= 4; i++) {
      varve.ok("snapshot", "create", "root@s" + i);
      varve.ok("snapshot", "create", "logs@s" + i);
    }
    varve.ok("snapshot", "hold", "root@s1");
    varve.ok("snapshot", "create", "root@t1");
    Cli.Result dry = varve.ok("snapshot", "delete", "main", "--keep", "2", "--dry-run");
    assertThat(dry.out()).contains("root@s2", "root@s3", "logs@s1", "logs@s2").doesNotContain("t1");
    assertThat(dry.err()).contains("skipped").contains("main/root@s1");
    varve.ok("snapshot", "delete", "logs", "--keep", "1", "--yes");
    assertThat(names("logs")).isEqualTo("[main/logs@s4]");
    varve.ok("snapshot", "delete", "main/*@s?", "--yes");
    assertThat(names()).isEqualTo("[main/root@s1, main/root@t1]");
    assertThat(varve.ok("snapshot", "delete", "main", "--older-than", "1d", "--yes").out())
        .contains("no snapshot matches");
    varve.ok("snapshot", "delete", "main", "--older-than", "0", "--yes");
    assertThat(names()).isEqualTo("[main/root@s1]");
  }

  @Test
  void whatCannotBeNotedLeavesNoSnapshot() {
    varve.refused(2, "snapshot", "create", "root@a", "--expires", "soon");
    varve.refused(2, "snapshot", "create", "root@a", "--expires", "2001-01-01");
    varve.refused(2, "snapshot", "create", "root@a", "--description", "two\nlines");
    assertThat(names()).isEqualTo("[]");
  }
}
