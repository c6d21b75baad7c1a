// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.api.system.Fix;
import io.varve.cli.Terminal;
import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// What `vm protect` and `status` print, asked and advised, with a real libvirt.
@Tag("libvirt")
class PolicyIT {
  private static LibvirtDaemon daemon;
  private MirrorBed bed;

  @BeforeAll
  static void startDaemon() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stopDaemon() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  @BeforeEach
  void createHost() throws IOException {
    bed = new MirrorBed(daemon);
  }

  @AfterEach
  void removeDomains() throws IOException {
    bed.close();
  }

  private String disk(String name, String device) throws IOException {
    return MirrorBed.disk(bed.image(name + ".raw", "-f raw %s 1M"), device);
  }

  /// Runs the command with which a refusal ends.
  private void follow(String refusal) throws IOException {
    String command =
        refusal
            .lines()
            .filter(line -> line.contains(": varve vm protect"))
            .findFirst()
            .orElseThrow();
    bed.host.follow(
        new Fix("", null, Map.of(), command.substring(command.lastIndexOf("varve vm ")), null, ""));
  }

  @Test
  void theFixOfARefusedDiskKeepsTheRuleAndTheRequest() throws IOException {
    for (String vm : List.of("web", "db")) {
      bed.define(
          VirtInstall.BIOS,
          vm,
          disk(vm, "vda") + disk(vm + "-shared", "vdb").replace("</disk>", "<shareable/></disk>"));
    }

    follow(
        bed.fails("vm protect %s --leave-disks --pool p --keep 2d".formatted(bed.address("db"))));
    String all = "vm protect --all --libvirt " + daemon.uri();
    follow(bed.fails(all + " --pool p --keep 7d --at 02:00 --to other --except tset-*"));

    assertThat(bed.ok("vm protect db --show -H")).contains("disks\tin-place", "keep\t7d\tvm");
    assertThat(bed.ok("vm protect web --show -H"))
        .contains("disks\tin-place\trule", "to\tother\trule");
    assertThat(bed.ok(all + " --unset at"))
        .contains("at: 02:00 -> 00:00", "'tset-*' matches no domain");
    assertThat(bed.ok(all + " --show"))
        .contains("covered web, with its own exclude vdb", "covered db");
    bed.define(VirtInstall.BIOS, "tset-1", disk("tset-1", "vda"));
    assertThat(bed.ok("status"))
        .contains("excepted: ", "tset-1")
        .doesNotContain("not protected", "next:");
  }

  @Test
  void aTerminalIsAskedBeforeHistoryIsDeletedAndAScriptNeedsYes() throws IOException {
    bed.host.protect("repo::store", "web");
    bed.host.write("p/web", 2);
    bed.host.passHours(24);
    bed.ok("upkeep");
    String[] command = "vm protect web --dest-keep 1".split(" ");

    Cli.Result declined =
        bed.host.cli.run(
            "n\n".getBytes(StandardCharsets.UTF_8), new Terminal.Tty(true, false, true), command);

    assertThat(declined.code()).isOne();
    assertThat(declined.err())
        .contains(
            "deletes history, or ends a destination:\n"
                + "  vm web, repo::store: retention 1 deletes 1 of 2 backups");
    assertThat(bed.ok("backup list store -H").lines()).hasSize(2);
    assertThat(bed.host.cli.run(command).code()).isEqualTo(2);
    bed.ok("vm protect web --dest-keep 1 --yes");
    assertThat(bed.ok("backup list store -H").lines()).hasSize(1);
  }

  @Test
  void theStatusOfSixHealthyVmsFitsIn15Lines() throws IOException {
    bed.ok("hook remove log");
    for (int i = 1; i <= 6; i++) {
      bed.host.vm("vm" + i);
      assertThat(bed.ok("vm protect vm%d --pool p --keep 7d --to other".formatted(i)))
          .contains("other keeps everything");
    }

    // Low space depends on the machine, and takes two lines for each pool. A healthy host has its
    // replicas on another file system, which this one lacks.
    String status =
        bed.ok("status")
            .replaceAll("note: pool .* nearly full.*\n.*\n", "")
            .replaceFirst("note: other is on the same file system .*\n", "");

    assertThat(status.lines()).as(status).hasSizeLessThanOrEqualTo(15);
  }
}
