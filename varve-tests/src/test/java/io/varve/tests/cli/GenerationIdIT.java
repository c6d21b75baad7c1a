// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A guest that goes back in time gets a VM generation ID that it has never had.
@Tag("libvirt")
class GenerationIdIT {
  private final Set<String> seen = new HashSet<>();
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

  private void define() throws IOException {
    bed.define("web", "<genid/><devices>" + bed.diskXml("web", "vda") + "</devices>");
  }

  /// Starts the domain if it is off, and asks its QEMU.
  private String id() throws IOException {
    if (bed.virsh("domstate", "web").contains("shut off")) {
      bed.start("web");
    }
    return bed.virsh("qemu-monitor-command", "web", "{\"execute\":\"query-vm-generation-id\"}")
        .replaceFirst("(?s).*\"guid\":\"([^\"]+).*", "$1");
  }

  private void renews(String command) throws IOException {
    ok(command);
    String id = id();
    assertThat(seen).as(command).doesNotContain(id);
    seen.add(id);
  }

  private void renewsWhileOff(String command) throws IOException {
    bed.virsh("destroy", "web");
    renews(command);
  }

  @Test
  void revertsToStorageSnapshots() throws IOException {
    define();
    String first = id();
    seen.add(first);
    ok("vm snapshot web@plain");
    bed.cli.refused(1, "snapshot", "revert", "web@plain", "--yes");
    ok("vm snapshot web@a --memory");
    ok("vm revert web@a --restart --dry-run");
    assertThat(bed.stored("web")).contains(first);

    renews("vm revert web@a --restart --yes");
    renews("vm revert web@a --restart --restore-definition --yes");
    renews("vm revert web@a --resume --yes");
    assertThat(seen).noneMatch(bed.stored("web")::contains);
    renewsWhileOff("vm revert web@a --yes");
    renewsWhileOff("snapshot revert web@a --yes");
  }

  @Test
  void revertsToComputeSnapshots() throws IOException {
    define();
    ok("pool add-host p one");
    ok("pool add-host p two");
    seen.add(id());
    ok("vm snapshot web@a --memory");

    renews("vm revert web@a --yes");
    assertThat(seen).noneMatch(bed.stored("web")::contains);
    renews("vm revert web@a --restart --discard --yes");
    renewsWhileOff("vm revert web@a --yes");
    renewsWhileOff("snapshot revert web@a --yes");
  }

  @Test
  void revertOfServedDisks() throws IOException {
    define();
    try (TypedServer _ = bed.serve("--group", bed.group())) {
      ok("attach web --vm web");
      seen.add(id());
      ok("vm snapshot web@a");
      renews("vm revert web@a --restart --yes");
      bed.virsh("destroy", "web");
    }
  }

  @Test
  void restoresAndFailback() throws IOException {
    LibvirtDaemon.give(bed.folder.resolve("pool/layers"));
    define();
    seen.add(id());
    ok("pool create vault " + bed.folder.resolve("vault"));
    ok("replica send vm:web vault");

    renewsWhileOff("vm restore vault/web --replace --yes");
    renewsWhileOff("vm restore vault/web --replace --live --yes");
    renewsWhileOff("vm restore vault/web --pool p --failback --yes");
    bed.virsh("destroy web; undefine web");
    renews("vm restore vault/web --replace --yes");
  }

  @Test
  void plainQemuMustBeShutDown() throws IOException {
    String arguments =
        "-device vmgenid -qmp unix:%s/qmp,server=on,wait=off -drive if=virtio,format=qcow2,file=%s"
            .formatted(bed.folder, bed.disk("web"));
    try (BareQemu _ = new BareQemu(bed.folder, arguments)) {
      ok("vm add web --qmp " + bed.folder.resolve("qmp"));
      ok("vm snapshot web@a");
      assertThat(bed.cli.refused(1, "vm", "revert", "web@a", "--restart", "--yes").err())
          .contains("has a generation ID", "guid=auto");
    }
    assertThat(ok("vm revert web@a --yes").out()).contains("reverted to @a");
  }
}
