// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.image;

import static io.varve.tests.image.KilledImage.DISK;
import static io.varve.tests.image.KilledImage.logging;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.varve.image.BackingReference;
import io.varve.image.Below;
import io.varve.image.GuestOffset;
import io.varve.image.LayerFormat;
import io.varve.image.UnreplayedWritesException;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.NextLayer;
import io.varve.image.chain.OpenGate;
import io.varve.image.qcow2.Qcow2Create;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Options;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.qcow2.check.CheckProgress;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.check.RepairMode;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.testkit.GuestReader;
import io.varve.testkit.MemoryFolder;
import io.varve.testkit.QemuTools;
import io.varve.testkit.ScratchFileSystem;
import io.varve.testkit.ToolRun;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// Who replays a redo log, who is refused, and what counts as a loss. With real files and QEMU.
@Tag("interop")
class RedoLogIT {
  private static final int CLUSTER = 65_536;
  private static final long SIZE = 4L << 30;

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private Path directory;
  private Path image;
  private RedoLogs logs;

  private interface Work {
    void on(Qcow2Layer layer) throws IOException;
  }

  @BeforeEach
  void createImage() throws IOException {
    directory = Files.createDirectory(folder.resolve("logs"));
    logs = KilledImage.logsIn(directory, 64);
    image = create(folder.resolve("a.qcow2"), Qcow2CreateOptions.ofSize(SIZE));
  }

  private static Path create(Path file, Qcow2CreateOptions options) throws IOException {
    try (FileStorage storage = FileStorage.create(file, LockMode.WRITER)) {
      Qcow2Create.create(storage, options);
    }
    return file;
  }

  private FileStorage file() throws IOException {
    return FileStorage.open(image, FileAccess.READ_WRITE, LockMode.WRITER);
  }

  private static ByteBuffer filled(int value) {
    byte[] bytes = new byte[CLUSTER];
    Arrays.fill(bytes, (byte) value);
    return ByteBuffer.wrap(bytes);
  }

  private static void write(Qcow2Layer layer, long cluster, int value) throws IOException {
    layer.write(GuestOffset.of(cluster * CLUSTER), filled(value), Below.NOTHING);
  }

  private void killAfter(Work work) throws IOException {
    KillableStorage storage = new KillableStorage(file());
    Qcow2Layer layer = Qcow2Layer.open(storage, logging(logs));
    work.on(layer);
    storage.kill(layer);
  }

  /// Cluster 0 is flushed, cluster 1 is not.
  private void kill() throws IOException {
    killAfter(layer -> {
      write(layer, 0, 1);
      layer.flush();
      write(layer, 1, 2);
    });
  }

  private Qcow2Layer writer(RedoLogs of) throws IOException {
    return Qcow2Layer.open(file(), Qcow2Options.readWrite().withRedoLogs(of));
  }

  private Qcow2Layer reader(RedoLogs of) throws IOException {
    return Qcow2Layer.open(
        FileStorage.open(image, FileAccess.READ_ONLY, LockMode.FORCE_SHARE),
        Qcow2Options.readOnly().withRedoLogs(of));
  }

  private static int read(Qcow2Layer layer, long cluster) throws IOException {
    return GuestReader.of(layer, Below.NOTHING).bytes(cluster * CLUSTER, 1)[0];
  }

  private void assertReads(RedoLogs of, int unflushed) throws IOException {
    try (Qcow2Layer layer = reader(of)) {
      assertThat(read(layer, 1)).isEqualTo(unflushed);
    }
    try (Qcow2Layer layer = writer(of)) {
      assertThat(read(layer, 0)).isEqualTo(1);
      assertThat(read(layer, 1)).isEqualTo(unflushed);
    }
    QemuTools.require().check(image).assertLeaksAtMost();
  }

  /// Nothing changes, the header can be read, and giving the log up ends the refusal.
  private void assertRefused(RedoLogs of, String why) throws IOException {
    byte[] before = Files.readAllBytes(image);
    assertThatThrownBy(() -> writer(of))
        .isInstanceOf(UnreplayedWritesException.class)
        .hasMessageContaining(why);
    try (Qcow2Layer layer = reader(of)) {
      assertThat(layer.size()).isEqualTo(SIZE);
      assertThatThrownBy(() -> read(layer, 1)).isInstanceOf(UnreplayedWritesException.class);
      assertThatThrownBy(() -> layer.lookup(GuestOffset.of(0), 1)).hasMessageContaining(why);
    }
    assertThat(Arrays.mismatch(Files.readAllBytes(image), before)).isEqualTo(-1);
    try (FileStorage storage = file()) {
      assertThat(of.discard(storage)).isTrue();
    }
    assertReads(of, 0);
  }

  private Path log() throws IOException {
    return KilledImage.list(directory).getFirst();
  }

  private static void patch(Path file, long at, ByteBuffer bytes) throws IOException {
    try (FileStorage storage = FileStorage.open(file, FileAccess.READ_WRITE, LockMode.NONE)) {
      storage.write(at, bytes);
    }
  }

  private void qemuWrites(String command) throws IOException {
    QemuTools.require();
    ToolRun.of(List.of("qemu-io", "-f", "qcow2", "-c", command, image.toString())).ok();
  }

  @Test
  void aClosedLayerIsCleanAndLeavesNoLog() throws IOException {
    try (Qcow2Layer layer = Qcow2Layer.open(file(), logging(logs))) {
      write(layer, 0, 1);
      assertThat(Files.getPosixFilePermissions(log()))
          .isEqualTo(PosixFilePermissions.fromString("rw-------"));
      assertThat(logs.hasLostWrites(DISK)).isFalse();
    }
    assertThat(directory).isEmptyDirectory();
    QemuTools.require().check(image).assertClean();
    assertReads(new RedoLogs(directory, "other host", "other boot", 64), 0);
  }

  @Test
  void aPendingLogIsNeitherLostNorAnOrphan() throws IOException {
    kill();
    logs.removeOrphans(_ -> false);
    logs.forgetLostWrites(DISK);
    assertThat(logs.hasLostWrites(DISK)).isFalse();
    QemuTools.require().check(image).assertLeaksAtMost();
    try (FileStorage storage = file()) {
      assertThatThrownBy(() -> Qcow2Check.repair(storage, RepairMode.LEAKS, CheckProgress.NONE))
          .isInstanceOf(UnreplayedWritesException.class);
      assertThat(logs.discard(storage)).isFalse();
    }
    assertReads(logs, 2);
    assertThat(directory).isEmptyDirectory();
  }

  @Test
  void theLogOfADeletedDiskIsRemoved() throws IOException {
    kill();
    Files.delete(image);
    logs.removeOrphans(DISK::equals);
    assertThat(directory).isNotEmptyDirectory();
    logs.removeOrphans(_ -> false);
    assertThat(directory).isEmptyDirectory();
  }

  @Test
  void aForeignWriterInvalidatesTheLogAndTheLossIsRemembered() throws IOException {
    kill();
    qemuWrites("write -P 5 1M 64k");

    assertReads(logs, 0);
    for (int open = 0; open < 2; open++) {
      try (Qcow2Layer layer = Qcow2Layer.open(file(), logging(logs))) {
        assertThat(read(layer, 16)).isEqualTo(5);
        assertThat(logs.hasLostWrites(DISK)).isTrue();
        assertThat(logs.hasLostWrites(new UUID(1, 1))).isFalse();
      }
    }
    logs.forgetLostWrites(DISK);
    assertThat(logs.hasLostWrites(DISK)).isFalse();
    assertThat(directory).isEmptyDirectory();
  }

  @Test
  void aForeignWriterLosesNothingIfAllWasFlushed() throws IOException {
    killAfter(layer -> {
      write(layer, 0, 1);
      layer.flush();
    });
    qemuWrites("write -P 5 1M 64k");
    assertThat(logs.hasLostWrites(DISK)).isFalse();
    assertThat(directory).isEmptyDirectory();
  }

  /// The kernel drops the pages that it could not write, and a later flush succeeds.
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aLogIsNotReplayedAfterAFailedFlush(boolean duringReplay) throws IOException {
    AtomicBoolean failing = new AtomicBoolean(duringReplay);
    if (duringReplay) {
      kill();
    }
    Storage storage =
        new ForwardingStorage(file()) {
          @Override
          public void flush() throws IOException {
            if (failing.get()) {
              throw new IOException("EIO");
            }
          }
        };
    assertThatThrownBy(
            () -> {
              try (Qcow2Layer layer = Qcow2Layer.open(storage, logging(logs))) {
                write(layer, 1, 2);
                failing.set(true);
              }
            })
        .hasMessage("EIO");

    try (Qcow2Layer layer = writer(logs)) {
      assertThat(layer.redoStatus().replayed()).isZero();
      assertThat(logs.hasLostWrites(DISK)).isTrue();
    }
  }

  @Test
  void aRebootIsAPowerFailure() throws IOException {
    kill();
    Files.delete(log());
    assertReads(new RedoLogs(directory, "host", "next boot", 64), 0);
  }

  @Test
  void anotherHostIsRefused() throws IOException {
    kill();
    assertRefused(new RedoLogs(directory, "other host", "other boot", 64), "another host");
    assertThat(logs.hasLostWrites(DISK)).isTrue();
  }

  @Test
  void anotherHostSeesTheLastFlushOfARunningWriter() throws IOException {
    try (Qcow2Layer layer = Qcow2Layer.open(file(), logging(logs))) {
      write(layer, 0, 1);
      layer.flush();
      try (Qcow2Layer reader = reader(new RedoLogs(directory, "other host", "other boot", 64))) {
        assertThat(read(reader, 0)).isEqualTo(1);
      }
    }
  }

  @Test
  void aMissingLogIsRefused() throws IOException {
    kill();
    Files.delete(log());
    assertRefused(logs, "is missing");
  }

  @Test
  void aLogThatOthersCanWriteIsRefused() throws IOException {
    kill();
    Files.setPosixFilePermissions(log(), PosixFilePermissions.fromString("rw-rw-rw-"));
    assertRefused(logs, "mode 0600");
  }

  @Test
  void aLogWithAnotherOwnerIsRefused() throws IOException {
    assumeTrue(Files.getAttribute(image, "unix:uid").equals(0), "needs root");
    kill();
    Files.setAttribute(log(), "unix:uid", 65_534);
    assertRefused(logs, "is not a file of user 0");
  }

  /// The magic, the window, the length of the path, and a record.
  @ParameterizedTest
  @ValueSource(ints = {0, 64, 76, 4096 + 10})
  void aDamagedLogIsRefused(int at) throws IOException {
    kill();
    patch(log(), at, ByteBuffer.wrap(new byte[] {0x7f}));
    assertRefused(logs, "is damaged");
    assertThat(logs.hasLostWrites(DISK)).isTrue();
  }

  @Test
  void aLogThatPointsBeyondTheFileIsRefused() throws IOException {
    long[] end = new long[1];
    killAfter(layer -> {
      write(layer, 0, 1);
      layer.flush();
      write(layer, 1, 2);
      end[0] = layer.lookup(GuestOffset.of(CLUSTER), 1).hostOffset();
    });
    try (FileStorage storage = file()) {
      storage.truncate(end[0]);
    }
    assertRefused(logs, "does not match");
  }

  @Test
  void aCopyOfTheFileLeavesTheLogToItsOriginal() throws IOException {
    kill();
    Path original = image;
    image = Files.copy(original, folder.resolve("copy.qcow2"));
    assertReads(logs, 0);
    image = original;
    assertReads(logs, 2);
  }

  @Test
  void aReplayNeedsNoFreeSpace() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(folder, 4 << 20)) {
      image = create(small.root().resolve("a.qcow2"), Qcow2CreateOptions.ofSize(SIZE));
      killAfter(layer -> {
        write(layer, 0, 1);
        write(layer, 1, 2);
        // Each needs an L2 table.
        write(layer, 10_000, 3);
        write(layer, 20_000, 4);
      });
      small.fill();
      assertReads(logs, 2);
      try (Qcow2Layer layer = reader(logs)) {
        assertThat(read(layer, 20_000)).isEqualTo(4);
      }
    }
  }

  @Test
  void withoutRoomForALogEachAllocationIsCommitted() throws IOException {
    try (ScratchFileSystem small = ScratchFileSystem.tmpfs(folder, 8192)) {
      logs = KilledImage.logsIn(small.root(), 4096);
      killAfter(layer -> {
        assertThat(layer.redoStatus().writeThrough()).contains("cannot be created");
        write(layer, 0, 1);
        write(layer, 1, 2);
      });
      assertThat(small.root()).isEmptyDirectory();
      assertReads(logs, 2);
    }
  }

  /// They are stored at the close, so no backup may trust them.
  @Test
  void dirtyBitmapsAreInconsistentAfterAKill() throws IOException {
    QemuTools.require();
    ToolRun.of(List.of("qemu-img", "bitmap", "--add", image.toString(), "backup")).ok();
    kill();
    assertReads(logs, 2);
    assertThat(ToolRun.of(List.of("qemu-img", "info", image.toString())).out()).contains("in-use");
  }

  @Test
  void aKillDuringALayerSwitchLeavesTwoLogs() throws IOException {
    Path old = image;
    Path next =
        create(
            folder.resolve("b.qcow2"),
            Qcow2CreateOptions.ofSize(SIZE).withBacking(new BackingReference("a.qcow2", "qcow2")));
    List<KillableStorage> files = new ArrayList<>();
    ChainOptions options =
        ChainOptions.readWrite(OpenGate.confinedTo(List.of(folder))).withRedoLogs(logs);
    Chain chain =
        Chain.open(
            old,
            LayerFormat.QCOW2,
            options
                .withTop(top -> top.withRedoLog(DISK, UUID::randomUUID))
                .withWrap(file -> {
                  files.add(new KillableStorage(file));
                  return files.getLast();
                }));
    chain.write(GuestOffset.of(0), filled(1));
    var first = chain.top();
    try (NextLayer overlay = chain.openNext(next)) {
      overlay.putOnTop();
    }
    chain.write(GuestOffset.of(CLUSTER), filled(2));
    files.getFirst().kill(first);
    files.getLast().kill(chain.top());
    assertThat(KilledImage.list(directory)).hasSize(2);

    assertChainReads(next, options.withWritable(false));
    assertThatThrownBy(() -> Chain.open(next, LayerFormat.QCOW2, options))
        .isInstanceOf(UnreplayedWritesException.class);
    writer(logs).close();
    assertChainReads(next, options);
    assertThat(directory).isEmptyDirectory();
  }

  private static void assertChainReads(Path top, ChainOptions options) throws IOException {
    try (Chain chain = Chain.open(top, LayerFormat.QCOW2, options)) {
      ByteBuffer both = ByteBuffer.allocate(2);
      chain.read(GuestOffset.of(CLUSTER - 1), both);
      assertThat(both.array()).containsExactly(1, 2);
    }
  }

  /// The log has 64 slots. A flush starts at 32 records, and allocations wait for it at 56.
  @Test
  @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void onlyAWriterThatOutrunsTheFlushWaits() throws Exception {
    AtomicBoolean slow = new AtomicBoolean();
    CompletableFuture<Boolean> flushing = new CompletableFuture<>();
    CompletableFuture<Boolean> released = new CompletableFuture<>();
    Storage storage =
        new ForwardingStorage(file()) {
          @Override
          public void flush() {
            if (slow.get()) {
              flushing.complete(true);
              released.join();
            }
          }
        };
    try (Qcow2Layer layer = Qcow2Layer.open(storage, logging(logs))) {
      slow.set(true);
      for (int cluster = 0; cluster < 54; cluster++) {
        write(layer, cluster, 1);
      }
      flushing.join();
      FutureTask<Boolean> late =
          new FutureTask<>(() -> {
            write(layer, 54, 1);
            return true;
          });
      Thread thread = Thread.ofPlatform().daemon().start(late);
      while (thread.isAlive() && thread.getState() != Thread.State.WAITING) {
        LockSupport.parkNanos(1_000_000);
      }
      write(layer, 3, 7);
      assertThat(read(layer, 3)).isEqualTo(7);
      boolean waited = !late.isDone();
      released.complete(true);
      late.get();
      assertThat(waited).isTrue();
    }
  }
}
