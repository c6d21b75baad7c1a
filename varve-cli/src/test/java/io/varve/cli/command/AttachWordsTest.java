// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.view.Internals;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// What `attach` and `detach` print where no guest runs.
class AttachWordsTest {
  @TempDir Path folder;
  @TempDir Path sockets;

  @Test
  void aDetachNamesTheCureWhereThePoolStillServesTheDisk() throws IOException {
    try (AttachBed bed = new AttachBed(folder, sockets, null)) {
      bed.offer("p");
      bed.run("attach", "shop");
      assertThat(bed.run("detach", "shop", "--force"))
          .contains("still served by: p", "varve detach p")
          .doesNotContain("must be restarted");
    }
  }

  @Test
  void vhostPrintsTheSocketOrRefuses() throws IOException {
    try (AttachBed bed = new AttachBed(folder, sockets, null)) {
      Map<String, Object> result = JsonMaps.object(bed.run("attach", "shop", "--vhost", "--json"));
      Path socket = Path.of(String.valueOf(result.get("socket")));
      assertThat(socket).isEqualTo(sockets.resolve("vhost/p/shop.sock")).exists();
      assertThat(bed.run("attach", "shop", "--vhost"))
          .contains("path=" + socket, "<source type='unix' path='" + socket, "share=on");

      String name = "s".repeat(63);
      bed.run("disk", "create", "p/" + name, "1M");
      bed.run("snapshot", "create", name + "@" + name);
      assertThat(bed.refused("attach", name + "@" + name, "--vhost")).contains("107 bytes");
      assertThat(Internals.of(bed.varve).diskHost().exports().list()).hasSize(1);
    }
  }

  @Test
  void aVmThatLibvirtCannotBeAskedForIsNamedAsUnknown() throws IOException {
    // No libvirt listens there.
    String vm = "qemu+unix:///system?socket=" + sockets.resolve("none") + "#nope";
    try (AttachBed bed = new AttachBed(folder, sockets, null)) {
      assertThat(bed.refused("attach", "shop", "--vm", vm).replaceAll("\\s+", " "))
          .contains("is not in 'varve vm list'", "libvirt");
    }
  }
}
