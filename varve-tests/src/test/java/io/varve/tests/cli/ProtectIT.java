// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// `vm protect`, `status`, `vm start` and `vm stop` with a real libvirt.
@Tag("libvirt")
class ProtectIT {
  private static LibvirtDaemon daemon;
  private LibvirtBed bed;
  private String domain;

  @BeforeAll
  static void startLibvirt() throws IOException {
    daemon = LibvirtDaemon.startWithoutHook();
  }

  @AfterAll
  static void stopLibvirt() throws IOException {
    daemon.close();
  }

  @BeforeEach
  void define() throws IOException {
    bed = new LibvirtBed(daemon);
    daemon.define("legacy", image("legacy.qcow2"));
    domain = daemon.uri() + "#legacy";
  }

  @AfterEach
  void close() throws IOException {
    bed.close();
  }

  private Path image(String name) throws IOException {
    Path file = bed.folder.resolve(name);
    QemuTools.require().create(file, 8 << 20, "compat=1.1");
    LibvirtDaemon.give(file);
    return file;
  }

  @Test
  void aRefusedRequestLeavesTheDomainAlone() throws IOException {
    String definition = bed.stored("legacy");

    Cli.Result tooMany = bed.cli.run("vm", "protect", domain, "--keep", "300h,7d");
    assertThat(tooMany.code()).isEqualTo(1);
    assertThat(tooMany.err()).containsPattern("--keep \\d+h,7d").contains("varve vm serve legacy");
    assertThat(bed.cli.run("vm", "protect", domain, "--keep", "7d", "--to", "missing").code())
        .isEqualTo(1);
    assertThat(bed.cli.run("vm", "protect", domain, "--keep", "7d", "--test-boot", "soon").code())
        .isEqualTo(2);

    assertThat(bed.stored("legacy")).isEqualTo(definition);
    assertThat(bed.cli.ok("vm", "list", "-H").out()).isEmpty();
  }

  @Test
  void aFailedBootTestIsAProblemAndOtherDomainsAreListed() throws IOException {
    bed.cli.ok("vm", "protect", domain, "--keep", "7d");
    daemon.define("other", image("other.qcow2"));
    assertThat(bed.cli.ok("status").out()).contains("not protected: " + daemon.uri() + "#other");

    ToolRun.of(List.of("chown", "-R", "--reference=" + bed.folder, bed.folder + "/pool")).ok();
    bed.cli.run("vm", "verify", "legacy", "--pattern", "never", "--timeout", "1s");

    Cli.Result status = bed.cli.run("status");
    assertThat(status.code()).isEqualTo(1);
    assertThat(status.out()).contains("failed its boot test");
  }

  @Test
  void aVmThatWasAdoptedWhileItRanCanBeRestoredWithoutTheHook() throws IOException {
    ToolRun.of(List.of("chown", "-R", "--reference=" + bed.folder, bed.folder + "/pool")).ok();
    bed.start("legacy");
    bed.cli.ok("vm", "adopt", domain);

    String image = bed.folder.resolve("legacy.save").toString();
    bed.virsh("save", "legacy", image);
    bed.virsh("restore", image);
  }

  @Test
  void aGuestThatIgnoresTheRequestIsOnlyStoppedByForce() throws IOException {
    bed.cli.ok("vm", "protect", domain, "--keep", "7d");
    ToolRun.of(List.of("chown", "-R", "--reference=" + bed.folder, bed.folder + "/pool")).ok();

    assertThat(bed.cli.ok("vm", "start", "legacy").out()).contains("running");
    assertThat(bed.cli.run("vm", "stop", "legacy", "--timeout", "1s").code()).isEqualTo(1);
    assertThat(bed.virsh("domstate", "legacy")).contains("running");
    bed.cli.ok("vm", "stop", "legacy", "--force");
    assertThat(bed.virsh("domstate", "legacy")).contains("shut off");
  }
}
