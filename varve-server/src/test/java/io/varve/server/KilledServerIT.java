// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A client waits for the next server, and takes for written what the last one has answered.
@Tag("interop")
class KilledServerIT {
  private static final long SIZE = 64 << 20;

  @TempDir Path folder;

  @Test
  void whatAClientHadNotFlushedIsThereAfterAKill() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = NbdShell.waiting(bed.sockets.resolve("nbd.sock"), "p/a")) {
        client.run("write -P 1 0 1M");
        client.run("flush");
        for (int i = 2; i < 30; i++) {
          // Whole clusters, and parts of them.
          client.run("write -P %d %dk 5k".formatted(i, i * 100));
        }
        client.run("write -z 64k 64k");
        client.run("write -P 77 300k 1M");
        // Zeros and data side by side must not become one write.
        client.run("write -P 78 128k 4k");
        first.kill();
        try (ServerProcess next = new ServerProcess(bed.home, bed.sockets)) {
          assertThat(next.said).anyMatch(line -> line.contains("replayed"));
          client.run("read -P 0 64k 64k");
          client.run("read -P 1 0 64k");
          client.run("read -P 78 128k 4k");
          client.run("read -P 2 200k 5k");
          client.run("read -P 77 300k 1M");
          client.run("read -P 29 2900k 5k");
          client.end();
        }
      }
      assertThat(bed.read("a", 2900 << 10)).isEqualTo(29);
      assertThat(QemuTools.require().check(bed.verbs.disks().path(at("a"))).corruptions()).isZero();
    }
  }

  /// `/run` has a tenth of the host's memory.
  @Test
  void moreIsPutBackThanTheFolderOfTheSocketsHasRoomFor() throws IOException {
    Path run = Files.createTempDirectory("run");
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        ScratchFileSystem small = ScratchFileSystem.tmpfs(run, 2 << 20)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, small.root());
      try (NbdShell client = NbdShell.waiting(small.root().resolve("nbd.sock"), "p/a")) {
        client.run("write -P 5 1M 8M");
        first.kill();
        try (ServerProcess next = new ServerProcess(bed.home, small.root())) {
          assertThat(next.said).anyMatch(line -> line.startsWith("p/a: replayed"));
          client.run("read -P 5 1M 8M");
          client.end();
        }
      }
      assertThat(bed.home).isDirectoryNotContaining("glob:**.copied*");
    } finally {
      Files.delete(run.resolve("tmpfs"));
      Files.delete(run);
    }
  }

  @Test
  void whatIsWrittenAfterTheKillByAnotherProgramStays() throws Exception {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      NbdShell client = new NbdShell(bed.uri("p/a"));
      client.run("write -P 1 0 64k");
      first.kill();
      // A VM that is started hours later.
      Thread.sleep(1000);
      try (NbdShell vm = NbdShell.onFile(bed.verbs.disks().path(at("a")))) {
        vm.run("write -P 5 0 512");
      }
      try (ServerProcess next = new ServerProcess(bed.home, bed.sockets)) {
        assertThat(next.said).anyMatch(line -> line.contains("discarded"));
      }
      assertThat(bed.read("a", 0)).isEqualTo(5);
    }
  }

  @Test
  void verbsLeaveADiskAloneWhileItsClientWaitsForTheNextServer() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = NbdShell.waiting(bed.sockets.resolve("nbd.sock"), "p/a")) {
        bed.verbs.snapshots().create(at("a"), "old", SnapshotKindChoice.AUTO);
        client.run("write -P 2 64k 64k");
        first.kill();
        assertThatThrownBy(
                () -> bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO))
            .isInstanceOf(BusyException.class)
            .hasMessageContaining("a VM is waiting");
        assertThatThrownBy(() -> bed.verbs.snapshots().revert(at("a@old"), null))
            .isInstanceOf(BusyException.class);
        try (ServerProcess _ = new ServerProcess(bed.home, bed.sockets)) {
          client.run("read -P 2 64k 64k");
          bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
          client.end();
        }
      }
    }
  }

  /// That program does not know of the server.
  @Test
  void aMergeOfAnotherHomeBetweenTwoServersPutsNothingElseIntoTheDisk() throws Exception {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      NbdShell client = new NbdShell(bed.uri("p/a"));
      client.run("write -P 9 10M 8M");
      bed.verbs.snapshots().create(at("a"), "old", SnapshotKindChoice.AUTO);
      client.run("flush");
      client.run("write -P 2 64k 1M");
      first.kill();
      Files.delete(bed.home.resolve("server"));
      Thread.sleep(1000);
      bed.verbs.snapshots().create(at("a"), "between", SnapshotKindChoice.AUTO);
      bed.verbs.snapshots().delete(at("a@old"));
      bed.verbs.jobs().runAll("p");
      try (ServerProcess _ = new ServerProcess(bed.home, bed.sockets)) {
        assertThat(bed.read("a", 64 << 10)).isIn(0, 2);
        assertThat(bed.read("a", 1 << 20)).isIn(0, 2);
        assertThat(bed.read("a", 10 << 20)).isEqualTo(9);
      }
    }
  }

  @Test
  void aKillRightAfterTheSwitchLosesNeitherTheSnapshotNorWhatWasWrittenSince() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = NbdShell.waiting(bed.sockets.resolve("nbd.sock"), "p/a")) {
        client.run("write -P 2 64k 64k");
        StepHook hook =
            (_, step) -> {
              if (step.equals("switch")) {
                // The answer to this order is lost with the server.
                bed.switchToNewest("a");
                writeAndKill(client, first);
              }
            };
        try (Varve verbs = bed.engine(hook)) {
          assertThatThrownBy(() -> verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO))
              .isInstanceOf(VarveException.class);
        }
        try (ServerProcess _ = new ServerProcess(bed.home, bed.sockets)) {
          client.run("read -P 2 64k 64k");
          client.run("read -P 3 128k 64k");
          client.end();
        }
        assertThat(bed.read("a@s", 64 << 10)).isEqualTo(2);
        assertThat(bed.read("a@s", 128 << 10)).isZero();
      }
    }
  }

  /// The same for a VM with a name, whose disks are told to switch together.
  @Test
  void aKillRightAfterTheSwitchOfAVmLosesNothingEither() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = NbdShell.waiting(bed.sockets.resolve("nbd.sock"), "p/a")) {
        client.run("write -P 2 64k 64k");
        bed.verbs.vms().add("vm", "serve:" + bed.sockets.resolve("varve-api.sock") + "#p/a");
        StepHook hook =
            (_, step) -> {
              if (step.equals("switch")) {
                bed.switchToNewest("a");
                writeAndKill(client, first);
              }
            };
        try (Varve verbs = bed.engine(hook)) {
          assertThatThrownBy(() -> verbs.vms().snapshot("vm", "s", VmSnapshotSpec.PLAIN))
              .isInstanceOf(VarveException.class);
        }
        try (ServerProcess _ = new ServerProcess(bed.home, bed.sockets)) {
          client.run("read -P 2 64k 64k");
          client.run("read -P 3 128k 64k");
          client.end();
        }
      }
    }
  }

  private static void writeAndKill(NbdShell client, ServerProcess server) {
    try {
      client.run("write -P 3 128k 64k");
      server.kill();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
