// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import static io.varve.server.ServerBed.at;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.engine.BusyException;
import io.varve.engine.EngineConfig;
import io.varve.engine.StepHook;
import io.varve.engine.Varve;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.metadata.MemoryCatalog;
import io.varve.engine.model.DoctorReport;
import io.varve.engine.model.DoctorSpec;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.view.Internals;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A client waits for the next server, and takes for written what the last one has answered.
@Tag("interop")
@Tag("slow")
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
          client.run("read -P 0 64k 64k");
          next.awaitLog("p/a: replayed");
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

  /// Each of these finds the disk with pending writes, from a home that has never run a server.
  @Test
  void commandsOfAnotherHomeKeepTheWritesOfAWaitingClient() throws IOException {
    List<Consumer<Varve>> commands =
        List.of(
            other -> other.snapshots().create(at("a"), "between", SnapshotKindChoice.AUTO),
            other -> {
              other.snapshots().delete(at("a@between"));
              other.jobs().runAll("p");
            },
            other ->
                assertThat(other.upkeep().doctor("p", new DoctorSpec(true, true)).ailments())
                    .anyMatch(
                        each -> each.kind() == DoctorReport.Kind.AWAITS_SERVER && each.mended()));
    Path home = Files.createDirectory(folder.resolve("other"));
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE);
        Varve other = Varve.open(EngineConfig.of(home, new MemoryCatalog()))) {
      other.pools().rescan(folder.resolve("pool"));
      bed.end();
      ServerProcess server = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = NbdShell.waiting(bed.sockets.resolve("nbd.sock"), "p/a")) {
        // A merge then moves the small active layer down, and replaces its file.
        client.run("write -P 9 10M 8M");
        for (int i = 1; i <= commands.size(); i++) {
          client.run("write -P %d %dM 64k".formatted(i, i));
          server.kill();
          assertThat(bed.read("a", i << 20)).isEqualTo(i);
          assertThat(other.disks().isUnchanged(at("a"))).isFalse();
          commands.get(i - 1).accept(other);
          server = new ServerProcess(bed.home, bed.sockets);
          client.run("flush");
          client.run("read -P %d %dM 64k".formatted(i, i));
        }
        client.run("read -P 9 10M 8M");
      } finally {
        server.close();
      }
    }
  }

  /// The write that hangs in the kernel changes the layer's time stamp after the kill.
  @Test
  void aKillWhileTheFileSystemIsFrozenLosesNothing() throws IOException {
    try (ScratchFileSystem xfs = ScratchFileSystem.xfs(folder);
        ServerBed bed = new ServerBed(xfs.root()).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = NbdShell.waiting(bed.sockets.resolve("nbd.sock"), "p/a")) {
        client.run("write -P 7 0 128k");
        ToolRun.of(List.of("xfs_freeze", "-f", xfs.root().toString())).ok();
        try {
          client.run("aio_write -P 7 0 4k");
          first.signalKill();
        } finally {
          ToolRun.of(List.of("xfs_freeze", "-u", xfs.root().toString())).ok();
        }
        first.kill();
        Path layer = bed.verbs.disks().show(at("a")).file();
        Files.setLastModifiedTime(layer, FileTime.from(Instant.now().plusSeconds(3600)));
        try (ServerProcess _ = new ServerProcess(bed.home, bed.sockets)) {
          client.run("flush");
          client.run("read -P 7 0 128k");
          client.end();
        }
      }
    }
  }

  /// A snapshot in between moves the changed layer out of the server's sight.
  @Test
  void afterAForeignWriterTheOldClientGetsErrors() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess first = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = NbdShell.waiting(bed.sockets.resolve("nbd.sock"), "p/a")) {
        client.run("write -P 1 0 64k");
        first.kill();
        try (NbdShell vm = NbdShell.onFile(bed.verbs.disks().show(at("a")).file())) {
          vm.run("write -P 5 0 512");
        }
        bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO);
        try (ServerProcess next = new ServerProcess(bed.home, bed.sockets)) {
          next.awaitLog("p/a: discarded");
          assertThatThrownBy(() -> client.run("write -f -P 2 1M 512"))
              .hasMessageContaining("failed");
          client.end();
          try (NbdShell restarted = new NbdShell(bed.uri("p/a"))) {
            restarted.run("read -P 5 0 512");
          }
        }
      }
    }
  }

  @Test
  void withoutItsLogADiskIsRefusedUntilItIsDetached() throws IOException {
    try (ServerBed bed = new ServerBed(folder).withDisk("a", SIZE)) {
      bed.end();
      ServerProcess server = new ServerProcess(bed.home, bed.sockets);
      try (NbdShell client = new NbdShell(bed.uri("p/a"))) {
        client.run("write -P 1 0 64k");
        server.kill();
      }
      UUID id = UUID.fromString(bed.key("a"));
      long prefix = id.getMostSignificantBits() ^ id.getLeastSignificantBits();
      try (var logs =
          Files.newDirectoryStream(Path.of("/dev/shm"), "varve-redo-%016x*".formatted(prefix))) {
        Files.delete(logs.iterator().next());
      }

      for (ThrowingCallable command :
          List.<ThrowingCallable>of(
              () -> bed.read("a", 0),
              () -> bed.verbs.clones().full(at("a"), "copy", null),
              () -> bed.verbs.snapshots().create(at("a"), "s", SnapshotKindChoice.AUTO))) {
        assertThatThrownBy(command)
            .isInstanceOfSatisfying(
                BusyException.class, e -> assertThat(e.cure()).contains("detach --force"))
            .hasMessageContaining("is missing");
      }
      assertThat(bed.verbs.disks().list("p")).hasSize(1);
      Internals.of(bed.verbs).diskHost().attachments().revoke(at("a"));
      assertThat(bed.read("a", 0)).isZero();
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
