// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.server.client.ServeLink;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Whose programs may connect. Only root can start programs of other users.
@Tag("interop")
class OtherUsersIT {
  private static final String OTHER = "nobody";
  private static final String GROUP = "games";

  @TempDir Path folder;

  @BeforeEach
  void requireRoot() {
    Assumptions.assumeTrue("root".equals(System.getProperty("user.name")));
  }

  @Test
  void anotherUserGetsNoAnswerFromTheApiThoughTheSocketLetsHimIn() throws IOException {
    try (ServerBed bed = new ServerBed(folder)) {
      open(bed.sockets);
      Path socket = bed.sockets.resolve(ServeLink.SOCKET);
      assertThat(Files.getPosixFilePermissions(socket))
          .isEqualTo(PosixFilePermissions.fromString("rw-------"));
      Files.setPosixFilePermissions(socket, PosixFilePermissions.fromString("rw-rw-rw-"));
      String[] ask = {
        "curl", "-s", "--unix-socket", socket.toString(), "http://varve/api/v1/exports"
      };
      assertThat(ToolRun.of(List.of(ask)).ok().out()).isEqualToIgnoringWhitespace("[]");
      assertThat(as("nogroup", "test", "-w", socket.toString()).exit()).isZero();
      // The server closes while curl connects (7), sends (55) or waits for the answer (52, 56).
      ToolRun refused = as("nogroup", ask);
      assertThat(refused.exit()).isIn(7, 52, 55, 56);
      assertThat(refused.out()).isEmpty();
    }
  }

  @Test
  void membersOfTheGroupAreClients() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", 1 << 20)) {
      bed.end();
      open(bed.sockets);
      try (DiskServer server = bed.another(bed.home, bed.sockets, GROUP)) {
        String uri = "nbd+unix:///p/a?socket=" + server.socket();
        assertThat(as(GROUP, "qemu-img", "info", uri).exit()).isZero();
        assertThat(as("nogroup", "qemu-img", "info", uri).exit()).isNotZero();
        String vhost = String.valueOf(server.exports().attach("a").vhostSocket());
        assertThat(as(GROUP, "test", "-w", vhost).exit()).isZero();
        assertThat(as("nogroup", "test", "-w", vhost).exit()).isNotZero();
      }
    }
  }

  /// As the server makes the folder where there is none.
  private static void open(Path sockets) throws IOException {
    Files.setPosixFilePermissions(sockets, PosixFilePermissions.fromString("rwx--x--x"));
  }

  private static ToolRun as(String group, String... command) throws IOException {
    List<String> words =
        new ArrayList<>(
            List.of("setpriv", "--reuid", OTHER, "--regid", group, "--clear-groups", "--"));
    words.addAll(List.of(command));
    return ToolRun.of(words);
  }
}
