// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.cli.Terminal;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What a restore withholds from a definition, from the plan of `vm protect` to the decision.
@Tag("libvirt")
class WithheldDefinitionIT {
  private static final String FINDING = "definition-withheld";

  private static final String USB =
      "<hostdev mode='subsystem' type='usb'><source><vendor id='0x1234'/><product id='0x5678'/>"
          + "</source></hostdev>";

  private static final String DEVICES =
      USB
          + """
          <interface type='user'><mac address='52:54:00:00:00:01'/><model type='virtio'/></interface>
          <filesystem><source dir='/srv'/><target dir='shared'/></filesystem>
          <serial type='file'><source path='/var/log/web'/></serial>
          <graphics type='vnc' port='5917' listen='192.0.2.1'/>
          """;

  /// A protection that needs no special hardware.
  private static final String LEASE =
      "<lease><lockspace>vms</lockspace><key>web</key><target path='/leases'/></lease>";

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
      ok("pool create " + pool + " " + bed.folder.resolve(pool));
    }
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private String ok(String command) {
    return bed.cli.ok(command.split(" ")).out();
  }

  private Cli.Result run(String command) {
    return bed.cli.run(command.split(" "));
  }

  private static String restore(String arguments) {
    return "vm restore " + arguments + " --libvirt " + libvirt.uri();
  }

  private void web(String top, String devices) throws IOException {
    VirtInstall.BIOS.define(
        libvirt,
        "web",
        32,
        "%s<devices>%s%s</devices>".formatted(top, bed.diskXml("web", "vda"), devices));
    bed.add("web");
  }

  private void sendAndLose(String vault) throws IOException {
    ok("replica send vm:web " + vault);
    bed.virsh("undefine", "web");
    ok("vm remove web");
  }

  private String status() {
    return run("status --json").out();
  }

  private boolean autostarts() throws IOException {
    return bed.virsh("list", "--all", "--autostart", "--name").contains("web");
  }

  @Test
  void theFullDefinitionSurvivesTwoRestoresAndLaterEdits() throws IOException {
    web(
        "<os><kernel>/boot/web</kernel></os><cputune><vcpupin vcpu='0' cpuset='0'/></cputune>",
        DEVICES);
    assertThat(ok("vm protect web --keep 7d --to vault --dry-run"))
        .containsPattern("a restore will ask .*kernel.*interface user.*hostdev usb");
    bed.virsh("desc", "web", "--config", "edited");
    String full = bed.settings("web");
    bed.virsh("desc", "web", "--config", "first");
    sendAndLose("vault");

    assertThat(ok(restore("vault/web --pool new --yes")))
        .contains("<product id=\"0x5678\"/>", "varve vm define web --trust-definition");
    ok("vm snapshot web@reduced");
    ok("vm revert web@reduced --restore-definition --yes");
    sendAndLose("vault2");
    ok(restore("vault2/web --pool third"));

    assertThat(bed.stored("web"))
        .contains("cpuset='0'")
        .doesNotContain("0x5678", "/srv", "/boot/web", "192.0.2.1", "type='user'");
    assertThat(status()).contains(FINDING);
    assertThat(ok("vm define web --list")).contains("<source dir=\"/srv\"/>");

    bed.virsh("desc", "web", "--config", "edited");
    ok("vm define web --trust-definition");

    assertThat(bed.settings("web").replace("/third/", "/pool/")).isEqualTo(full);
    assertThat(bed.stored("web")).contains(bed.file("third/web").toString());
    assertThat(status()).doesNotContain(FINDING);
  }

  @Test
  void aVmWithoutItsProtectionIsNotStartedUntilTheUserDecides() throws IOException {
    web("", LEASE);
    bed.virsh("autostart", "web");
    sendAndLose("vault");

    assertThat(run(restore("vault/web --pool new --start --yes")).err()).contains("protection");
    assertThat(ok("disk list new")).doesNotContain("web");
    ok(restore("vault/web --pool new"));
    sendAndLose("vault2");
    ok(restore("vault2/web --pool third"));
    ok("vm snapshot web@reduced");
    ok("vm clone web@reduced copy");

    assertThat(autostarts()).isFalse();
    for (String vm : List.of("web", "copy")) {
      assertThat(run("vm start " + vm).err()).contains("protection", "lease");
    }
    assertThat(bed.virsh("list", "--name")).isBlank();

    ok("vm define web --accept");

    assertThat(autostarts()).isTrue();
    assertThat(bed.stored("web")).doesNotContain("lease", "withheld");
    ok("vm start web");
  }

  @Test
  void onlyATerminalWithoutYesAsks() throws IOException {
    web("", USB);
    sendAndLose("vault");

    assertThat(answer("y", "vault/web --pool new --as yes --yes")).doesNotContain("Trust");
    assertThat(answer("n", "vault/web --pool new --as no")).contains("0x5678\"/>", "Trust");
    answer("y", "vault/web --pool new --as trusted");
    answer("y\ny", "vault --all --pool third");

    assertThat(bed.stored("yes") + bed.stored("no")).doesNotContain("0x5678");
    assertThat(bed.stored("trusted")).contains("0x5678");
    assertThat(bed.stored("web")).contains("0x5678");
  }

  @Test
  void aRepeatedHostRestoreAddsWhatWasWithheld() throws IOException {
    web("", USB);
    ok("vm protect web --keep 7d --to vault");
    bed.virsh("undefine", "web");
    Files.move(bed.folder.resolve("pool"), bed.folder.resolve("lost"));
    Cli next = new Cli(bed.folder.resolve("next"));
    next.ok("pool", "rescan", bed.folder.resolve("vault").toString());
    next.ok("pool", "rescan", bed.folder.resolve("new").toString());
    String command = restore("vault --all --pool new --yes");

    for (int i = 0; i < 2; i++) {
      assertThat(next.ok(command.split(" ")).out()).contains("varve vm define web --accept");
      assertThat(bed.stored("web")).doesNotContain("0x5678");
    }
    next.ok((command + " --trust-definition --dry-run").split(" "));
    assertThat(bed.stored("web")).doesNotContain("0x5678");
    next.ok((command + " --trust-definition").split(" "));

    assertThat(bed.stored("web")).contains("0x5678").doesNotContain("withheld");
  }

  private String answer(String input, String arguments) {
    return bed.cli
        .run(
            (input + "\n").getBytes(UTF_8),
            new Terminal.Tty(true, true, true),
            restore(arguments).split(" "))
        .err();
  }

  @Test
  void macvtapIsKeptAndMapped() throws IOException {
    web("", "<interface type='direct'><source dev='absent0' mode='bridge'/></interface>");
    sendAndLose("vault");

    assertThat(run(restore("vault/web --pool new --start")).err()).contains("absent0=NEW");
    ok(restore("vault/web --pool new --network absent0=lo"));

    assertThat(bed.stored("web")).contains("<source dev='lo' mode='bridge'/>");
    assertThat(status()).doesNotContain(FINDING, "network-missing");
  }
}
