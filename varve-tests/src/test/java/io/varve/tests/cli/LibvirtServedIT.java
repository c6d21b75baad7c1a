// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.catalog.SqliteCatalog;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.testkit.Effort;
import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import tools.jackson.databind.JsonNode;

/// Operations on libvirt domains that have served disks, alone or beside files.
@Tag("interop")
@Tag("libvirt")
class LibvirtServedIT {
  private static LibvirtDaemon daemon;

  @BeforeAll
  static void start() throws IOException {
    daemon = LibvirtDaemon.start();
  }

  @AfterAll
  static void stop() throws IOException {
    if (daemon != null) {
      daemon.close();
    }
  }

  private static Cli.Result attach(LibvirtBed bed, String disk, String protocol) {
    return protocol.equals("vhost")
        ? bed.cli.ok("attach", disk, "--vhost", "--vm", "web")
        : bed.cli.ok("attach", disk, "--vm", "web");
  }

  private static void requireServedAndRunning(LibvirtBed bed, String protocol) throws IOException {
    // Under libvirt before 9.2, a revert pauses an NBD guest until the server resumes it.
    requireServedAndRunning(bed, protocol, "I/O error");
  }

  /// @param pause the reason for which it may still be paused
  private static void requireServedAndRunning(LibvirtBed bed, String protocol, String pause)
      throws IOException {
    for (int i = 0; !bed.virsh("domstate", "web").startsWith("running"); i++) {
      assertThat(bed.virsh("domstate", "web", "--reason")).containsAnyOf(pause, "running");
      assertThat(i).isLessThan(300);
      LockSupport.parkNanos(100_000_000);
    }
    String source = protocol.equals("vhost") ? "vhost/p/web.sock" : "name='p/web'";
    assertThat(bed.virsh("dumpxml", "web")).contains(source);
  }

  static Stream<String> kinds() {
    return Effort.sample(Stream.of("vhost mixed", "vhost", "nbd mixed", "nbd"));
  }

  @Test
  void detachUndoesWhatAttachHasNamed() throws IOException {
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      String tuned =
          bed.diskXml("web", "vda")
              .replace("'qcow2'", "'qcow2' cache='none' discard='unmap' error_policy='report'")
              .replace(
                  "<target",
                  "<iotune><total_iops_sec>500</total_iops_sec></iotune><serial>a</serial><target");
      bed.define("web", "<devices>" + tuned + "</devices>");
      bed.disk("data");
      String settings = bed.settings("web");
      try (TypedServer _ = bed.serve("--group", bed.group())) {
        bed.start("web");
        assertThat(bed.cli.ok("attach", "data", "--vhost", "--vm", "web", "--live").out())
            .contains("from its next start", "without shared memory");
        assertThat(attach(bed, "web", "vhost").err()).contains("<iotune>", "<serial>", "cache");
        bed.virsh("destroy web; start web --paused");
        assertThat(bed.virsh("dumpxml", "web")).contains("vhost/p/web.sock", "mode='shared'");

        // As a snapshot leaves it that is killed while the guest is paused.
        Files.writeString(
            bed.folder.resolve("s/left.frozen"), "libvirt:" + daemon.uri() + "#web\nRESUME");
        requireServedAndRunning(bed, "vhost", "user");

        bed.disk("more");
        assertThat(bed.cli.ok("attach", "more", "--vhost", "--vm", "web", "--live").out())
            .contains("hot-plugged");
        bed.virsh("destroy", "web");
        bed.cli.ok("detach", "more", "--vm", "web", "--live");
        bed.cli.ok("detach", "data", "--vm", "web", "--live");
        bed.cli.ok("detach", "web");
        assertThat(bed.cli.run("doctor", "p").out()).contains("p/web, which is not attached");
        bed.cli.ok("detach", "web", "--vm", "web");
      }
      assertThat(bed.settings("web")).isEqualTo(settings);
    }
  }

  /// The server needs the locks of the disks while QEMU starts, so another command can change them.
  @Test
  void doesNotResumeOnADiskThatChangesMeanwhile() throws IOException {
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.define("web", "<devices>" + bed.diskXml("web", "vda") + "</devices>");
      try (TypedServer _ = bed.serve("--group", bed.group())) {
        attach(bed, "web", "nbd");
        bed.virsh("start", "web");
        bed.cli.ok("vm", "snapshot", "web@one", "--memory");
        bed.cli.ok("vm", "snapshot", "web@two", "--memory");
        bed.virsh("destroy", "web");
        bed.cli.ok("vm", "revert", "web@one", "--discard", "--yes");
        Path home = bed.folder.resolve("home");
        StepHook revert =
            (operation, _) -> {
              if (operation.equals("vm-resume")) {
                bed.cli.ok("vm", "revert", "web@two", "--discard", "--yes");
              }
            };
        try (Varve varve =
            Varve.open(EngineConfig.of(home, SqliteCatalog.ofHome(home)).withSteps(revert))) {
          assertThatThrownBy(() -> varve.vms().resume("web")).hasMessageContaining("changed while");
        }
        assertThat(bed.virsh("domstate", "web")).contains("shut off");
      }
    }
  }

  /// With the same result as a VM on files. `mixed` has its second disk in a file.
  @ParameterizedTest
  @MethodSource("kinds")
  void isSnapshottedWithMemoryAndResumed(String kind) throws IOException {
    String protocol = kind.split(" ", -1)[0];
    try (LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.define(
          "web",
          "<devices>" + bed.diskXml("web", "vda") + bed.diskXml("logs", "vdb") + "</devices>");
      try (TypedServer _ = bed.serve("--group", bed.group())) {
        attach(bed, "web", protocol);
        if (!kind.endsWith("mixed")) {
          attach(bed, "logs", protocol);
        }
        bed.virsh("start", "web");

        if (protocol.equals("vhost")) {
          bed.virsh("suspend", "web");
          assertThat(bed.cli.run("vm", "snapshot", "web@m", "--memory").err())
              .contains("is paused", "Resume it");
          bed.virsh("resume", "web");
        }
        JsonNode taken = bed.cli.ok("vm", "snapshot", "web@m", "--memory", "--json").json();
        assertThat(taken.get("excluded")).isEmpty();
        assertThat(taken.get("snapshots")).hasSize(2);
        requireServedAndRunning(bed, protocol);
        assertThat(bed.cli.ok("vm", "snapshot", "web@plain").out()).contains("2 disks");
        requireServedAndRunning(bed, protocol);

        bed.cli.ok("vm", "revert", "web@m", "--resume", "--restore-definition", "--yes");
        requireServedAndRunning(bed, protocol);
        assertThat(bed.virsh("domstate", "web", "--reason")).containsAnyOf("restored", "unpaused");
        assertThat(bed.stored("web").contains(bed.file("logs").toString()))
            .isEqualTo(kind.endsWith("mixed"));

        bed.cli.ok("vm", "revert", "web@plain", "--restart", "--keep-as", "kept", "--yes");
        requireServedAndRunning(bed, protocol);
        assertThat(bed.cli.ok("snapshot", "list", "logs").out()).contains("kept");

        bed.cli.ok("vm", "clone", "web", "test");
        assertThat(bed.stored("test")).contains("p/test").doesNotContain("p/web");
        assertThat(bed.stored("test").contains("type='file'")).isEqualTo(kind.endsWith("mixed"));
        bed.start("test");
        bed.virsh("destroy test; destroy web");
      }
    }
  }
}
