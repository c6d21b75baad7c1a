// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static java.nio.charset.StandardCharsets.US_ASCII;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.Extended;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;

/// Reverts running domains that `virt-install --boot uefi` has defined. Four letters in an unused
/// part of the variables stand for a boot entry.
@Tag("libvirt")
class LibvirtRevertIT {
  private static final int MARK = 200_000;
  private static LibvirtDaemon daemon;
  private LibvirtBed bed;

  @BeforeAll
  static void start() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stop() throws IOException {
    daemon.close();
  }

  @BeforeEach
  void createHome() throws IOException {
    bed = new LibvirtBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private Cli.Result ok(String command) {
    return bed.cli.ok(command.split(" "));
  }

  private void define(VirtInstall machine, String devices) throws IOException {
    bed.define(machine, "web", "<devices>" + bed.diskXml("web", "vda") + devices + "</devices>");
  }

  private static void mark(String mark) throws IOException {
    try (RandomAccessFile file = new RandomAccessFile(daemon.variables("web").toFile(), "rw")) {
      file.seek(MARK);
      file.write(mark.getBytes(US_ASCII));
    }
  }

  private static String mark() throws IOException {
    return new String(Files.readAllBytes(daemon.variables("web")), MARK, 4, US_ASCII);
  }

  /// The dry run fails as the revert does, and QEMU keeps running.
  private void requireRefused(String revert, String reason) throws IOException {
    String id = bed.virsh("domid", "web");
    String predicted = bed.cli.refused(1, (revert + " --dry-run").split(" ")).err();
    assertThat(predicted.replaceAll("\\s+", " ")).contains(reason);
    assertThat(bed.cli.refused(1, (revert + " --yes").split(" ")).err()).isEqualTo(predicted);
    assertThat(bed.virsh("domid", "web")).isEqualTo(id);
  }

  @Test
  void restartsAndResumesWithItsFirmware() throws IOException {
    define(VirtInstall.UEFI.withTpm(), "");
    bed.start("web");
    mark("good");
    ok("vm snapshot web@before");
    mark("lost");
    // The running swtpm does not read its file again, and a new one would refuse this.
    Files.writeString(daemon.tpmState("web"), "damaged");

    requireRefused("vm revert web@before", "is running");
    assertThat(ok("vm revert web@before --restart --keep-as broken --dry-run").out())
        .contains("the guest would restart", "p/web", "uefi-vars", "tpm", "kept as @broken");
    assertThat(mark()).isEqualTo("lost");
    ok("vm revert web@before --restart --keep-as broken --yes");
    assertThat(mark()).isEqualTo("good");
    assertThat(daemon.tpmState("web").toFile().length()).isGreaterThan(1000);

    ok("vm snapshot web@lunch --memory");
    bed.virsh("setmaxmem", "web", "64M", "--config");
    requireRefused("vm revert web@lunch --resume --keep-definition", "65536");
    ok("vm revert web@lunch --resume --restore-definition --dry-run");
    bed.virsh("setmaxmem", "web", "32M", "--config");
    String settings = bed.settings("web");
    JsonNode resumed = ok("vm revert web@lunch --resume --yes --json").json();
    assertThat(resumed.get("effect").asString()).isEqualTo("resume");
    assertThat(resumed.get("warnings").toString()).contains("clock of VM 'web' is behind");
    assertThat(bed.virsh("dumpxml", "web")).contains(daemon.variables("web").toString());
    assertThat(bed.settings("web")).isEqualTo(settings);

    bed.virsh("destroy", "web");
    ok("vm revert web@broken --yes");
    assertThat(mark()).isEqualTo("lost");
  }

  @Test
  @Extended
  void aServedVmRestartsAndResumesWithItsFirmware() throws IOException {
    define(VirtInstall.UEFI.withTpm(), "");
    try (TypedServer _ = bed.serve("--group", bed.group())) {
      ok("vm serve web");
      bed.start("web");
      mark("good");
      ok("vm snapshot web@before");
      mark("lost");

      ok("vm revert web@before --restart --keep-as broken --yes");
      assertThat(mark()).isEqualTo("good");

      ok("vm snapshot web@lunch --memory");
      ok("vm revert web@lunch --resume --yes");
      ok("vm revert web@lunch --resume --restore-definition --yes");
      ok("vm revert web@broken --restart --yes");
      assertThat(mark()).isEqualTo("lost");
      bed.virsh("destroy", "web");
    }
  }

  @Test
  void memoryIsNotResumedWithOtherDrives() throws IOException {
    Path first = bed.image("first.iso");
    Path second = bed.image("second.iso");
    define(
        VirtInstall.BIOS,
        "<disk type='file' device='cdrom'><source file='%s'/><target dev='hdc'/></disk>"
            .formatted(first));
    bed.start("web");
    ok("vm snapshot web@lunch --memory");
    String revert = "vm revert web@lunch --resume --keep-definition";

    bed.virsh("change-media", "web", "hdc", second.toString(), "--update", "--config");
    requireRefused(revert, "drive hdc of 'web' has " + second);
    bed.virsh("change-media", "web", "hdc", first.toString(), "--update", "--config");

    bed.virsh("attach-disk", "web", second.toString(), "vdb", "--config");
    requireRefused(revert, "does not fit");
    ok("vm revert web@lunch --resume --yes");
    assertThat(bed.stored("web")).doesNotContain(second.toString());
  }
}
