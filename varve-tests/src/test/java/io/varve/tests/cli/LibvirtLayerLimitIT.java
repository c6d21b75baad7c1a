// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.cli;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// A VM whose disk has as many layers as the installed libvirt can start with.
@Tag("interop")
@Tag("libvirt")
class LibvirtLayerLimitIT {
  @Test
  void theLimitIsAnnounced() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.disk("web");
      if (bed.virsh("--version").matches("(?s)(10\\.(8|9|10)|11)\\..*")) {
        shallowLimit(bed);
      } else {
        usualLimit(bed);
      }
    }
  }

  @Test
  void followingWithoutAScheduleAnnouncesTheLimit() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        LibvirtBed bed = new LibvirtBed(daemon)) {
      bed.disk("web");
      start(bed, 2);
      bed.cli.ok("pool", "create", "usb", bed.folder.resolve("usb").toString());
      assertThat(bed.cli.ok("replica", "send", "p/web", "usb").err()).doesNotContain("varve serve");
      assertThat(bed.cli.ok("replica", "send", "p/web", "usb", "--follow").err())
          .contains("every upkeep", "varve schedule set vm:web --keep 7d", "varve serve");
      bed.cli.ok("schedule", "set", "vm:web", "--keep", "7d");
      assertThat(bed.cli.ok("replica", "send", "p/web", "usb", "--follow").err())
          .doesNotContain("every upkeep");
    }
  }

  private static void usualLimit(LibvirtBed bed) throws IOException {
    start(bed, 200);
    Path active = bed.file("web");

    assertThat(bed.cli.run("vm", "snapshot", "web@more").err())
        .contains("200 layers", "varve serve");
    assertThat(bed.file("web")).isEqualTo(active);
    assertWarnings(bed, "libvirt allows 0 more snapshots of p/web");

    bed.cli.ok("snapshot", "delete", "web@s1", "--yes", "--grace", "0");
    assertThat(bed.cli.ok("doctor", "--json").json().get("warnings").toString())
        .contains("allows 1 more");
  }

  private static void shallowLimit(LibvirtBed bed) throws IOException {
    start(bed, 25);
    assertWarnings(bed, "libvirt counts 25 layers of p/web.");
    assertThat(bed.cli.run("vm", "snapshot", "web@more").err()).contains("has 25 layers");
    assertThat(bed.cli.ok("vm", "snapshot", "web@more", "--force").err())
        .contains("more than 25 layers");
  }

  private static void start(LibvirtBed bed, int layers) throws IOException {
    bed.snapshots("web", layers - 1);
    bed.define("web", "<devices>" + LibvirtBed.diskXml(bed.file("web"), "vda") + "</devices>");
    bed.start("web");
  }

  private static void assertWarnings(LibvirtBed bed, String text) {
    for (String command : List.of("doctor", "upkeep")) {
      assertThat(bed.cli.ok(command).err()).contains(text, ".\n  Disks from varve serve");
    }
    assertThat(bed.cli.ok("schedule", "set", "p", "--keep", "24h").err())
        .contains("libvirt cannot start VM web", ".\n  Disks from varve serve");
  }
}
