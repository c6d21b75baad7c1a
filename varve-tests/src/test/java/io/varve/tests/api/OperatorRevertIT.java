// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.api;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.testkit.LibvirtDaemon;
import io.varve.testkit.VirtInstall;
import io.varve.tests.cli.Cli;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.InstantSource;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// An operator gets a snapshot's hardware, and no access that an administrator has removed since.
@Tag("libvirt")
class OperatorRevertIT {
  @TempDir Path folder;

  private static String stored(LibvirtDaemon daemon, String vm) throws IOException {
    return daemon.virsh("dumpxml", vm, "--inactive").ok().out();
  }

  private static void edit(LibvirtDaemon daemon, String pattern, String replacement)
      throws IOException {
    String xml = stored(daemon, "web").replaceAll(pattern, replacement);
    daemon
        .virsh("define", Files.writeString(daemon.images().resolve("web.xml"), xml).toString())
        .ok();
  }

  @Test
  void revertAndClone() throws IOException {
    try (LibvirtDaemon daemon = LibvirtDaemon.start();
        ApiBed bed = new ApiBed(folder)) {
      VirtInstall.BIOS.define(
          daemon,
          "web",
          32,
          """
          <devices>
            <disk type='file'><driver type='qcow2'/><source file='%s'/><target dev='vda'/></disk>
            <filesystem><source dir='/srv/former'/><target dir='former'/><readonly/></filesystem>
            <serial type='file'><source path='/srv/web.log'/></serial>
            <interface type='bridge'><source bridge='inner'/></interface>
          </devices>
          """
              .formatted(bed.local.ok("disk", "path", "p/a").out().strip()));
      bed.local.ok("vm", "add", "web", "--libvirt", daemon.uri() + "#web");
      bed.local.ok("vm", "snapshot", "web@good");
      edit(daemon, "(?s)<filesystem.*</filesystem>", "");
      edit(daemon, "32768", "65536");
      Cli operator =
          new Cli(
              folder.resolve("unused"),
              bed.environment(bed.token("op", "operator")),
              InstantSource.system());

      operator.ok("vm", "clone", "web@good", "copy");
      assertThat(operator.ok("vm", "revert", "web@good", "--yes").out())
          .contains("dropped filesystem")
          .doesNotContain("<filesystem");
      assertThat(stored(daemon, "web")).contains("32768", "web.log").doesNotContain("/srv/former");
      assertThat(stored(daemon, "copy")).contains("32768").doesNotContain("/srv/former");

      edit(daemon, "inner", "outer");
      assertThat(operator.run("vm", "revert", "web@good", "--yes").err()).contains("admin");
      assertThat(operator.run("vm", "clone", "web@good", "other").err()).contains("admin");
      operator.ok("vm", "revert", "web@good", "--keep-definition", "--yes");
      assertThat(stored(daemon, "web")).contains("outer");

      bed.local.ok("vm", "revert", "web@good", "--yes");
      assertThat(stored(daemon, "web")).contains("inner", "/srv/former");
    }
  }
}
