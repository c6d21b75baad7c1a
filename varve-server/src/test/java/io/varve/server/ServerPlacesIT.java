// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.VarveException;
import io.varve.engine.model.DiskSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.nbd.ClientOptions;
import io.varve.nbd.NbdAddress;
import io.varve.nbd.NbdClient;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.ConnectException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Servers that come one after the other, or at once.
@Tag("interop")
@Tag("slow")
class ServerPlacesIT {
  private static final long SIZE = 8 << 20;

  @TempDir Path folder;

  @Test
  void aHomeHasOneServer() throws IOException {
    try (ServerBed bed = new ServerBed(folder)) {
      assertThatThrownBy(() -> bed.another(bed.home, folder.resolve("other")))
          .isInstanceOf(BusyException.class)
          .hasMessageContaining("another server is already using");
      bed.end();
      bed.another(bed.home, folder.resolve("other")).close();
    }
  }

  @Test
  void aFolderOfSocketsHasOneServer() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      Path home = Files.createDirectories(folder.resolve("second"));
      assertThatThrownBy(() -> bed.another(home, bed.sockets)).isInstanceOf(BusyException.class);
      try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
        client.run("write -P 1 0 64k");
      }
    }
  }

  /// A client that has waited for the socket connects as soon as it is there.
  @Test
  void aClientThatComesFirstFindsADiskThatTheStartNames() throws Exception {
    try (ServerBed bed = new ServerBed(folder)) {
      bed.end();
      for (String name : List.of("a", "b", "c")) {
        bed.verbs.disks().create("p", name, DiskSpec.of(SIZE));
        Files.deleteIfExists(bed.server.socket());
        CompletableFuture<NbdClient> first =
            CompletableFuture.supplyAsync(() -> connectAtOnce(bed, name));
        try (DiskServer _ = bed.serving("p/" + name)) {
          first.get().close();
        }
      }
    }
  }

  private static NbdClient connectAtOnce(ServerBed bed, String disk) {
    while (true) {
      try {
        return NbdClient.open(
            NbdAddress.parse(bed.uri("p/" + disk)), ClientOptions.readWrite().withConnections(1));
      } catch (ConnectException _) {
        Thread.onSpinWait();
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  @Test
  void aDiskWaitsForItsClientWhileTheServerIsAway() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = NbdShell.waiting(bed.sockets.resolve("nbd.sock"), "p/a")) {
        client.run("write -P 1 0 64k");
        bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
        client.run("write -P 2 0 64k");
        first.close();
        requireLeftAlone(bed);
        bed.verbs.snapshots().create(at("a"), "t", SnapshotKindChoice.AUTO);
        try (ServerProcess _ = new ServerProcess(bed.home, bed.sockets)) {
          // The client may not be back yet.
          requireLeftAlone(bed);
          client.run("read -P 2 0 64k");
          client.end();
          bed.verbs.snapshots().revertAndDiscard(at("a@s"));
        }
      }
      bed.verbs.disks().resize(at("a"), 2 * SIZE, false);
      assertThat(bed.read("a", 0)).isEqualTo(1);
    }
  }

  /// The next server has it open for its client, once it has begun.
  private static void requireLeftAlone(ServerBed bed) {
    assertThatThrownBy(() -> bed.verbs.snapshots().revertAndDiscard(at("a@s")))
        .isInstanceOf(VarveException.class)
        .hasMessageContaining("varve serve");
    assertThatThrownBy(() -> bed.verbs.disks().resize(at("a"), 2 * SIZE, false))
        .isInstanceOf(VarveException.class);
    assertThatThrownBy(() -> bed.verbs.data().zero(at("a"), 0, 4096))
        .isInstanceOf(VarveException.class);
  }

  @Test
  void aServerWithAnotherFolderPutsBackWhatClientsOfTheLastOneWrote() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      NbdShell client = new NbdShell(bed.uri("p/a"));
      client.run("write -P 7 64k 64k");
      first.kill();
      Path other = Files.createDirectories(folder.resolve("other"));
      try (ServerProcess next = new ServerProcess(bed.home, other)) {
        assertThat(next.said).anyMatch(line -> line.contains("replayed"));
        assertThat(bed.read("a", 64 << 10)).isEqualTo(7);
      }
    }
  }
}
