// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What trust alone does not bring back. No domain is started, so nothing listens.
@Tag("libvirt")
class RemainingItemsIT {
  private static final String FINDING = "definition-withheld";

  private static LibvirtDaemon libvirt;
  private LibvirtBed bed;

  @BeforeAll
  static void start() throws IOException {
    libvirt = LibvirtDaemon.start();
  }

  @AfterAll
  static void stop() throws IOException {
    libvirt.close();
  }

  @BeforeEach
  void createPools() throws IOException {
    bed = new LibvirtBed(libvirt);
    for (String pool : List.of("vault", "new", "vault2", "third")) {
      LibvirtDaemon.give(Files.createDirectory(bed.folder.resolve(pool)));
      ok(bed.cli, "pool create " + pool + " " + bed.folder.resolve(pool));
    }
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private static String ok(Cli cli, String command) {
    return cli.ok(command.split(" ")).out();
  }

  private static String restore(String arguments) {
    return "vm restore " + arguments + " --libvirt " + libvirt.uri();
  }

  private static String status(Cli cli) {
    return cli.run("status", "--json").out();
  }

  private void web(String devices) throws IOException {
    VirtInstall.BIOS.define(
        libvirt,
        "web",
        32,
        "<devices>%s%s</devices>".formatted(bed.diskXml("web", "vda"), devices));
    bed.add("web");
  }

  private void sendAndLose(String vault) throws IOException {
    ok(bed.cli, "replica send vm:web " + vault);
    bed.virsh("undefine", "web");
    ok(bed.cli, "vm remove web");
  }

  @Test
  void aLostPasswordIsAFindingUntilOneIsSet() throws IOException {
    web("<graphics type='vnc' listen='192.0.2.1' passwd='example'/>");
    sendAndLose("vault");
    ok(bed.cli, restore("vault/web --pool new --trust-definition"));
    assertThat(status(bed.cli)).contains(FINDING, "passwd=", "edit web", "--accept");

    sendAndLose("vault2");
    ok(bed.cli, restore("vault2/web --pool third"));
    ok(bed.cli, "vm define web --trust-definition");

    assertThat(status(bed.cli)).contains(FINDING).doesNotContain("--trust-definition");
    assertThat(ok(bed.cli, "vm define web --list")).containsOnlyOnce("<graphics ").contains("192.");
    assertThat(bed.stored("web")).contains("127.0.0.1").doesNotContain("192.0.2.1");

    Path edited = bed.folder.resolve("web.xml");
    Files.writeString(edited, bed.stored("web").replace("<graphics ", "<graphics passwd='new' "));
    bed.virsh("define", edited.toString());
    assertThat(status(bed.cli)).doesNotContain(FINDING);
  }

  @Test
  void aRepeatedHostRestoreMapsWhatItAddsAndLeavesThePassword() throws IOException {
    web(
        "<interface type='direct'><source dev='absent0' mode='vepa'/></interface>"
            + "<graphics type='vnc' listen='192.0.2.1' passwd='example'/>");
    ok(bed.cli, "vm protect web --keep 7d --to vault");
    bed.virsh("undefine", "web");
    Files.move(bed.folder.resolve("pool"), bed.folder.resolve("lost"));
    Cli next = new Cli(bed.folder.resolve("next"));
    ok(next, "pool rescan " + bed.folder.resolve("vault"));
    ok(next, "pool rescan " + bed.folder.resolve("new"));
    String command = restore("vault --all --pool new --yes");
    ok(next, command);

    command += " --trust-definition --network absent0=lo";
    ok(next, command);

    assertThat(bed.stored("web"))
        .contains("<source dev='lo' mode='vepa'/>")
        .doesNotContain("192.0.2.1");
    assertThat(ok(next, command)).contains("passwd=").doesNotContain("if you trust");
    assertThat(status(next)).contains(FINDING);

    ok(next, "vm define web --accept");
    ok(next, command);
    assertThat(status(next)).doesNotContain(FINDING);
  }
}
