// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Under `varve snapshot`, VM@NAME is all of a VM's snapshot, and POOL/DISK@NAME one disk. The VM
/// `web` has the disks `web` and `data`.
class VmSnapshotCommandsTest {
  @TempDir Path folder;
  private Cli varve;
  private TestVm vm;

  @BeforeEach
  void start() throws IOException {
    varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    ok("disk create main/web 1M");
    ok("disk create main/data 1M");
    vm = new TestVm("commands", file("web"), file("data"));
    varve.ok("vm", "add", "web", vm.address());
    ok("vm snapshot web@one");
  }

  @AfterEach
  void end() throws IOException {
    vm.end();
  }

  private String ok(String line) {
    return varve.ok(line.split(" ")).out();
  }

  private Path file(String disk) {
    return Path.of(ok("disk path " + disk).strip());
  }

  private List<String> found() {
    return ok("snapshot find -H").lines().map(line -> line.split("\t")[0]).toList();
  }

  @Test
  void labelsReachAllDisks() {
    ok("snapshot rename web@one good");
    ok("snapshot set web@good -m tested");
    String held = ok("snapshot hold web@good --by ann");

    assertThat(ok("snapshot show main/data@good")).contains("tested", "by ann");
    varve.refused(1, "snapshot", "delete", "web@good", "--yes");
    ok(held.substring(held.indexOf("snapshot release")).strip());
    ok("snapshot delete web@good --yes --grace 1h");
    assertThat(found()).isEmpty();
    ok("snapshot undelete web@good");
    assertThat(ok("snapshot show main/data@good")).contains("tested").doesNotContain("by ann");
  }

  @Test
  void theFixForAHeldSnapshotReleasesAllDisks() {
    for (String held : List.of("main/data@one", "web@one")) {
      ok("snapshot hold " + held);
      for (String option : List.of("--dry-run", "--yes")) {
        assertThat(varve.refused(1, "vm", "delete", "web@one", option).err())
            .contains("varve snapshot release web@one");
      }
      ok("snapshot release web@one");
    }

    ok("vm delete web@one --yes");
  }

  @Test
  void anExpiringSnapshotOfTwoDisksCountsOnce() {
    assertThat(varve.ok("snapshot", "set", "web@one", "--expires", "7d").err())
        .contains("1 expiring snapshot");
  }

  @Test
  void aPoolSelectsOneDisk() {
    ok("snapshot hold main/data@one");
    varve.refused(1, "snapshot", "delete", "web@one", "--yes");
    ok("snapshot delete main/web@one --yes");

    varve.refused(1, "snapshot", "show", "main/web@one");
    assertThat(ok("snapshot show main/data@one")).contains("held");
  }

  @Test
  void aRangeHasTheVmsSnapshots() {
    ok("vm snapshot web@two");
    ok("snapshot delete web@one..two --yes");

    assertThat(found()).isEmpty();
  }

  @Test
  void aRevertAndItsUndoReachAllDisks() throws IOException {
    vm.end();
    ok("disk resize data 2M");

    String reverted = ok("snapshot revert web@one --yes");
    assertThat(size("data")).isEqualTo(1 << 20);
    ok(
        reverted.substring(reverted.indexOf("snapshot revert")).lines().findFirst().orElseThrow()
            + " --yes");
    assertThat(size("data")).isEqualTo(2 << 20);
    ok("snapshot revert main/web@one --yes");
    assertThat(size("data")).isEqualTo(2 << 20);
  }

  private long size(String disk) {
    return varve.ok("disk", "show", disk, "--json").json().get("size").asLong();
  }
}
