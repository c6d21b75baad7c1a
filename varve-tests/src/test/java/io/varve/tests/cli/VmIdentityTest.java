// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.tests.vm.TestVm;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Commands name the VM of a disk, and a VM's protection follows it.
class VmIdentityTest {
  @TempDir Path folder;
  private Cli varve;
  private TestVm vm;

  @BeforeEach
  void start() throws IOException {
    varve = new Cli(folder.resolve("home"), Map.of(), Instant::now);
    for (String pool : List.of("main", "fast", "usb")) {
      varve.ok("pool", "create", pool, folder.resolve(pool).toString());
    }
    ok("disk create main/root 1M");
    vm = new TestVm("identity", Path.of(ok("disk path root").strip()));
    varve.ok("vm", "add", "shop", vm.address());
  }

  @AfterEach
  void end() throws IOException {
    vm.end();
  }

  private String ok(String line) {
    return varve.ok(line.split(" ")).out();
  }

  @Test
  void aRenamedVmKeepsItsIdAndItsHooks() {
    String id = varve.ok("vm", "show", "shop", "--json").json().get("id").asString();
    ok("hook set dump --on before-snapshot --match vm:shop --command env>seen");
    ok("hook set wild --on before-snapshot --match vm:s* --command true");
    assertThat(varve.refused(1, "vm", "rename", "shop", "web").err()).contains("wild");
    ok("vm rename shop store");
    assertThat(ok("vm show store")).contains(id);
    ok("replica send vm:store usb");
    assertThat(folder.resolve("home/seen")).content().contains("VARVE_HOOK_VM=store");
  }

  @Test
  void aVmThatLeavesAFollowedPoolIsStillReplicated() throws IOException {
    ok("replica send pool:main usb --follow");
    vm.end();
    ok("vm move shop --pool fast");
    ok("vm rename shop store");
    ok("vm snapshot store@moved");
    ok("upkeep");
    assertThat(ok("snapshot list usb/root")).contains("moved");
  }

  @Test
  void diskCommandsNameTheVm() throws IOException {
    vm.end();
    assertThat(ok("disk rename root system --json")).contains("VM 'shop'");
    assertThat(ok("disk delete system --dry-run")).contains("VM 'shop'");
    assertThat(varve.refused(2, "disk", "delete", "system").err()).contains("'shop'");
  }
}
