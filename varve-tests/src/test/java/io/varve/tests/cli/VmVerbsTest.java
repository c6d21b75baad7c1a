// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What the verbs on a whole VM tell people.
class VmVerbsTest {
  @TempDir Path folder;

  @Test
  void aVmIsClonedAndDeleted() throws IOException {
    Cli varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "shop", "1M");
    TestVm vm = new TestVm("whole", Path.of(varve.ok("disk", "path", "shop").out().strip()));
    varve.ok("vm", "add", "shop", vm.address());

    assertThat(varve.ok("vm", "clone", "shop", "desk", "--count", "2").out())
        .contains("main/desk-002", "$(varve disk path main/desk-001)", "2 VMs in ");
    varve.refused(1, "vm", "delete", "shop", "--yes");
    varve.ok("vm", "snapshot", "shop@one");
    assertThat(varve.ok("vm", "delete", "shop@one", "--dry-run").out()).contains("shop@one");
    assertThat(varve.ok("vm", "delete", "shop@one", "--yes").out()).contains("main/shop@one: ");

    vm.end();
    assertThat(varve.ok("vm", "list").out()).contains("off").doesNotContain("null");
    assertThat(varve.refused(2, "vm", "delete", "shop").err())
        .contains("It stays recoverable", "main/desk-001");
    assertThat(varve.refused(2, "vm", "delete", "shop", "--grace", "none").err())
        .contains("Deletes VM shop with 1 disk (main/shop) and 1 snapshot. This cannot be undone;");
    assertThat(varve.ok("vm", "delete", "shop", "--yes").out()).contains("vm shop: deleted");
    assertThat(varve.ok("disk", "list", "-H").out()).doesNotContain("main/shop");
    varve.ok("vm", "define", "shop");
    assertThat(varve.ok("vm", "show", "shop").out()).contains("main/shop");
  }

  @Test
  void aNameOfTheOtherKindIsToldWithTheCommandForIt() throws IOException {
    Cli varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "logs", "1M");
    TestVm vm = new TestVm("kinds", Path.of(varve.ok("disk", "path", "logs").out().strip()));
    varve.ok("vm", "add", "shop", vm.address());

    assertThat(varve.refused(1, "vm", "snapshot", "logs@one").err())
        .contains("'logs' is a disk: varve snapshot create logs@one");
    assertThat(varve.refused(1, "snapshot", "create", "shop@one").err())
        .contains("'shop' is a VM: varve vm snapshot shop@one");
    assertThat(varve.refused(1, "vm", "show", "web").err()).doesNotContain("is a disk");
    vm.end();
  }

  @Test
  void aBackedUpVmIsDescribedOnceAndInItsOwnTerms() throws IOException {
    Cli varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder + "/main");
    varve.ok("disk", "create", "shop", "1M");
    Path password = Files.writeString(folder.resolve("password"), "secret");
    varve.ok("repo", "add", "usb", folder + "/usb", "--password-file", password.toString());
    TestVm vm = new TestVm("terms", Path.of(varve.ok("disk", "path", "shop").out().strip()));
    varve.ok("vm", "add", "shop", vm.address());
    assertThat(varve.ok("vm", "list").out()).contains("PROTECTION").contains("none\n");
    assertThat(varve.ok("status").out()).startsWith("no problems found; 0 of ");

    assertThat(varve.ok("vm", "protect", "shop", "--keep", "7d", "--to", "repo::usb").out())
        .containsOnlyOnce("a snapshot every day")
        .contains("back up to repo::usb", "vm shop: protected", "backup     repo::usb has @")
        .doesNotContain("replica");

    assertThat(varve.ok("vm", "list").out()).contains("7d to repo::usb");
    assertThat(varve.ok("vm", "list", "-H").out().split("\t")).hasSize(6);
    assertThat(varve.ok("status").out()).startsWith("no problems found; 1 of ").contains("BACKUP");
    assertThat(varve.ok("vm", "show", "shop").out())
        .containsOnlyOnce("@auto-")
        .containsPattern("@auto-.*the VM, repo::usb");
    assertThat(varve.ok("vm", "snapshot", "shop").out())
        .containsPattern("^shop@manual-\\d{8}-\\d{6}: ");

    Files.move(folder.resolve("usb"), folder.resolve("unplugged"));
    varve.run("backup", "create", "vm:shop", "usb");
    varve.run("upkeep");
    assertThat(varve.run("status").out())
        .startsWith("1 problem found, affecting shop\n! ")
        .doesNotContain("replication");
    Files.move(folder.resolve("unplugged"), folder.resolve("usb"));
    assertThat(varve.ok("vm", "protect", "shop", "--off").out())
        .contains("the backups stay")
        .doesNotContain("replica");
    vm.end();
  }

  /// Nobody is asked for a yes, or told how to give one, for what is refused.
  @Test
  void aDiskInUseIsRefusedBeforeAQuestion() throws IOException {
    Cli varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "logs", "1M");
    varve.ok("snapshot", "create", "logs@one");
    TestVm vm = new TestVm("used", Path.of(varve.ok("disk", "path", "logs").out().strip()));
    varve.ok("vm", "add", "shop", vm.address());

    assertThat(varve.refused(1, "disk", "delete", "logs", "--with-snapshots").err())
        .contains("VM 'shop' is running on disk");
    vm.end();
  }

  @Test
  @Tag("slow")
  void aChainThatGetsTooDeepForQemuIsToldWithItsWaysOut() throws IOException {
    Cli varve = new Cli(folder.resolve("home"));
    varve.ok("pool", "create", "main", folder.resolve("main").toString());
    varve.ok("disk", "create", "logs", "1M");
    for (int i = 0; i < 62; i++) {
      varve.ok("snapshot", "create", "logs@past-" + i);
    }
    TestVm vm = new TestVm("deep", Path.of(varve.ok("disk", "path", "logs").out().strip()));
    varve.ok("vm", "add", "shop", vm.address());

    assertThat(varve.ok("vm", "snapshot", "shop@one").err()).isEmpty();
    assertThat(varve.ok("vm", "snapshot", "shop@two").err())
        .contains("main/logs has 65 layers", "Delete snapshots", "varve clone full main/logs NEW");
    varve.ok("pool", "set", "main", "--compact-depth", "100");
    assertThat(varve.ok("snapshot", "create", "logs@three").err()).isEmpty();
    varve.ok("pool", "set", "main", "--compact-depth", "60");
    assertThat(varve.ok("snapshot", "create", "logs@four").err()).contains("has 67 layers");
    vm.end();
  }
}
