// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.view.Internals;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A client that has lost its disk never writes into another content. This process is that client,
/// and qemu-io is another program.
@Tag("interop")
class ForcedDetachIT {
  private static final long SIZE = 1 << 20;

  @TempDir Path folder;
  private ServerBed bed;

  @BeforeEach
  void start() throws IOException {
    bed = new ServerBed(folder).withDisk("a", SIZE);
    bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
  }

  @AfterEach
  void end() throws IOException {
    bed.close();
  }

  private NbdClient connect(String disk) throws IOException {
    return NbdClient.open(NbdAddress.parse(bed.uri(disk)), ClientOptions.readWrite());
  }

  private void lose() throws IOException {
    NbdClient client = connect("p/a");
    client.write(0, ByteBuffer.wrap(new byte[] {1}));
    bed.server.exports().detach("p/a", true);
    try {
      client.close();
    } catch (IOException _) {
      // Its connection has ended.
    }
  }

  private void assertRefused(String name) {
    assertThatThrownBy(() -> connect(name).close())
        .hasMessageContaining("since process " + ProcessHandle.current().pid());
  }

  @ParameterizedTest
  @ValueSource(strings = {"revert", "resize", "file", "rename"})
  void aChangedDiskIsRefusedByTheNextServerToo(String change) throws IOException {
    lose();
    switch (change) {
      case "revert" -> bed.verbs.snapshots().revertAndDiscard(at("a@s"));
      case "resize" -> bed.verbs.disks().resize(at("a"), 2 * SIZE, false);
      case "file" ->
          ToolRun.of(
                  List.of("qemu-io", "-c", "write 0 1", bed.verbs.disks().path(at("a")).toString()))
              .ok();
      default -> {
        bed.verbs.disks().rename(at("a"), "old");
        bed.verbs.disks().create("p", "a", DiskSpec.of(SIZE));
      }
    }
    assertThat(Internals.of(bed.verbs).diskHost().exports().attach("p/a").refused())
        .containsExactly(ProcessHandle.current().pid());
    assertRefused("p/a");
    bed.end();
    try (DiskServer _ = bed.serving("p")) {
      assertRefused("a");
    }
  }

  @Test
  void anotherProgramGetsTheDiskAndEndsNoRefusal() throws IOException {
    bed.withDisk("b", SIZE);
    try (NbdClient _ = connect("p/b")) {
      lose();
      bed.verbs.snapshots().revertAndDiscard(at("a@s"));
      bed.server.exports().attach("p/a");
      for (int i = 0; i < 2; i++) {
        try (NbdShell other = new NbdShell(bed.uri("p/a"))) {
          other.run("write 64k 4k");
        }
      }
      assertRefused("p/a");
    }
  }

  @Test
  void anUnchangedDiskComesBackAndMayThenBeLeftInOrder() throws IOException {
    lose();
    bed.server.exports().attach("p/a");
    connect("p/a").close();
    ServerBed.awaitNoClient(bed.server);
    bed.verbs.disks().resize(at("a"), 2 * SIZE, false);
    connect("p/a").close();
  }

  @Test
  void aGuestThatHasNotConnectedSinceARestartIsRefusedUntilItEnds() throws IOException {
    try (NbdShell guest = new NbdShell(bed.uri("p/a"))) {
      guest.run("read 0 4k");
      bed.end();
      try (DiskServer next = bed.serving()) {
        next.exports().detach("p/a", true);
        bed.verbs.snapshots().revertAndDiscard(at("a@s"));
        assertThat(next.exports().attach("p/a").refused()).hasSize(1);
        guest.end();
        assertThat(next.exports().attach("p/a").refused()).isEmpty();
      }
    }
  }

  @Test
  void anUnchangedDiskWaitsForItsIdleGuestThroughASnapshot() throws IOException {
    lose();
    bed.server.exports().attach("p/a");

    bed.verbs.snapshots().create(at("a"), "hourly", SnapshotKindChoice.AUTO);

    assertThatThrownBy(() -> bed.verbs.snapshots().revertAndDiscard(at("a@s")))
        .hasMessageContaining("has disk 'p/a' open");
    connect("p/a").close();
  }
}
