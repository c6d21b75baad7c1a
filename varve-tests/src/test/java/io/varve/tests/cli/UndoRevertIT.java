// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// Runs the command that a revert of libvirt domains prints to undo it.
@Tag("libvirt")
class UndoRevertIT {
  private static final Pattern UNDO = Pattern.compile("to undo.*: varve (.*)");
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
    define("web");
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private void define(String vm) throws IOException {
    bed.define(VirtInstall.BIOS, vm, "<devices>" + bed.diskXml(vm, "vda") + "</devices>");
  }

  private Cli.Result ok(String command) {
    return bed.cli.ok(command.split(" "));
  }

  /// Reverts, and returns the only undo command of the output.
  private String revert(String arguments) {
    String out = ok("vm revert " + arguments + " --yes").out();
    List<String> undos = UNDO.matcher(out).results().map(each -> each.group(1)).toList();
    assertThat(undos).as(out).hasSize(1);
    return undos.getFirst() + " --yes";
  }

  private void write(String vm, int value) throws IOException {
    for (String io : List.of("write -P %d 0 64k".formatted(value), "flush")) {
      bed.virsh(
          "qemu-monitor-command",
          vm,
          "--hmp",
          "qemu-io -d virtio-disk0/virtio-backend \"" + io + '"');
    }
  }

  /// Stops the domain, which must be running.
  private int read(String vm) throws IOException {
    bed.virsh("destroy", vm);
    return ok("disk read %s 0 1".formatted(vm)).bytes()[0];
  }

  @Test
  void aListWithARunningAndAnUnchangedVm() throws IOException {
    define("db");
    ok("vm snapshot web,db@good");
    bed.start("web");
    write("web", 2);
    bed.cli.refused(2, "vm", "revert", "web,db@good", "--discard", "--keep-as", "both");
    assertThat(ok("vm revert web,db@good --restart --dry-run").out()).contains("kept for 24 hours");

    String undo = revert("web,db@good --restart");
    assertThat(undo).startsWith("vm revert web,db@before-revert-");
    assertThat(ok(undo).err()).doesNotContain("may not match").contains("2 expiring snapshots");

    assertThat(read("web")).isEqualTo(2);
    assertThat(ok("vm revert web@good --discard --yes").out()).doesNotContain("undo");
  }

  @Test
  void anEditedDefinitionAlone() throws IOException {
    ok("vm snapshot web@good");
    assertThat(ok("vm revert web@good --restore-definition --yes").out()).doesNotContain("undo");
    bed.virsh("setmaxmem", "web", "64M", "--config");
    String edited = bed.settings("web");

    String undo = revert("web@good --restore-definition");
    assertThat(bed.stored("web")).doesNotContain("65536");
    ok(undo);

    assertThat(bed.stored("web")).contains("65536");
    assertThat(bed.settings("web")).isEqualTo(edited);
  }

  @Test
  void aDiskThatTheRevertDetached() throws IOException {
    ok("vm snapshot web@good");
    bed.disk("data");
    bed.virsh(
        "attach-disk",
        "web",
        bed.file("data").toString(),
        "vdb",
        "--subdriver",
        "qcow2",
        "--config");
    ok("disk write data 0 --length 64K --pattern 7");

    String undo = revert("web@good --restore-definition");
    assertThat(bed.stored("web")).doesNotContain("vdb");
    ok(undo);

    assertThat(bed.stored("web")).contains(bed.file("data").toString());
    bed.start("web");
    bed.virsh("destroy", "web");
    assertThat(ok("disk read data 0 1").bytes()[0]).isEqualTo((byte) 7);
  }

  @Test
  void aGuestThatResumesFromAComputeSnapshot() throws IOException {
    ok("pool add-host p one");
    ok("pool add-host p two");
    bed.start("web");
    ok("vm snapshot web@good --memory");
    write("web", 2);

    assertThat(ok(revert("web@good")).out()).contains("guest resumed");
    assertThat(ok(revert("web@good --restart")).out()).contains("guest restarted");

    assertThat(read("web")).isEqualTo(2);
  }

  @Test
  void servedDisks() throws IOException {
    try (TypedServer _ = bed.serve("--group", bed.group())) {
      ok("vm serve web");
      ok("vm snapshot web@good");
      ok("disk write web 0 --length 64K --pattern 2");
      bed.start("web");

      String undo = revert("web@good --restart");
      String kept = undo.split(" ")[2];
      assertThat(ok("snapshot show p/" + kept).out()).contains("expires");
      assertThat(ok("disk read p/%s 0 1".formatted(kept)).bytes()[0]).isEqualTo((byte) 2);
      assertThat(ok(undo).out()).contains("guest restarted");
      assertThat(read("web")).isEqualTo(2);
    }
  }

  @Test
  void aChainAtItsLimitIsRevertedAfterAWarning() throws IOException {
    bed.disk("deep");
    bed.snapshots("deep", 199);
    bed.define("deep", "<devices>" + LibvirtBed.diskXml(bed.file("deep"), "vda") + "</devices>");
    ok("disk write deep 0 --length 64K --pattern 2");

    String question = bed.cli.refused(2, "vm", "revert", "deep@s1").err();
    assertThat(question.replaceAll("\\s+", " ")).contains("is lost", "200 layers");
    Cli.Result reverted = ok("vm revert deep@s1 --yes");

    assertThat(reverted.err()).contains("could not be kept");
    assertThat(reverted.out()).doesNotContain("undo");
  }
}
