// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.storage.NoSpaceException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A resize while other connections use the disk.
@Timeout(60)
class ResizeBesideOthersTest {
  private static final int PAGE = 4096;

  @TempDir Path folder;
  private NbdServer server;
  private final AtomicLong size = new AtomicLong(2 * PAGE);
  private final Queue<String> calls = new ConcurrentLinkedQueue<>();
  private final AtomicBoolean stopsNext = new AtomicBoolean();
  private final Semaphore stopped = new Semaphore(0);
  private final Semaphore goOn = new Semaphore(0);

  /// Notes its calls, and checks no range.
  private final class Disk implements Export {
    private final boolean readOnly;

    Disk(boolean readOnly) {
      this.readOnly = readOnly;
    }

    private void call(String name) {
      if (stopsNext.getAndSet(false)) {
        stopped.release();
        goOn.acquireUninterruptibly();
      }
      calls.add(name);
    }

    @Override
    public long size() {
      return size.get();
    }

    @Override
    public boolean readOnly() {
      return readOnly;
    }

    @Override
    public boolean resizable() {
      return true;
    }

    @Override
    public void resize(long bytes) {
      call("resize");
      size.set(bytes);
    }

    @Override
    public boolean multiConnection() {
      return true;
    }

    @Override
    public BlockSizes blockSizes() {
      return new BlockSizes(PAGE, PAGE);
    }

    @Override
    public void read(long offset, ByteBuffer dst) {
      call("read");
      dst.position(dst.limit());
    }

    @Override
    public void write(long offset, ByteBuffer src) {
      call("write");
      src.position(src.limit());
    }

    @Override
    public void flush() {}

    @Override
    public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast) {
      return true;
    }

    @Override
    public void trim(long offset, long length) {}

    @Override
    public void close() {}
  }

  @BeforeEach
  void serves() throws IOException {
    Exports exports =
        new Exports() {
          @Override
          public List<Listed> list(Peer peer) {
            return List.of();
          }

          @Override
          public Opened open(String name, Peer peer) {
            return new Opened("disk", new Disk(name.equals("read-only")));
          }
        };
    server = NbdServer.start(ServerOptions.unix(folder.resolve("s")), exports);
  }

  @AfterEach
  void ends() throws IOException {
    goOn.release();
    server.close();
  }

  private NbdClient client(String name) throws IOException {
    return NbdClient.open(
        NbdAddress.parse("nbd+unix:///%s?socket=%s".formatted(name, folder.resolve("s"))),
        name.equals("read-only") ? ClientOptions.readOnly() : ClientOptions.readWrite());
  }

  private interface Call {
    void run() throws IOException;
  }

  private static Future<?> begun(Call call) {
    FutureTask<?> task =
        new FutureTask<>(() -> {
          call.run();
          return null;
        });
    Thread.ofPlatform().daemon().start(task);
    return task;
  }

  /// Returns when the call stands in the disk.
  private Future<?> stopped(Call call) throws InterruptedException {
    stopsNext.set(true);
    Future<?> task = begun(call);
    stopped.acquire();
    return task;
  }

  private static Future<?> waiting(Call call) {
    Future<?> task = begun(call);
    assertThatThrownBy(() -> task.get(150, TimeUnit.MILLISECONDS))
        .isInstanceOf(TimeoutException.class);
    return task;
  }

  private static Call readOf(NbdClient client, long at) {
    return () -> client.read(at, ByteBuffer.allocate(PAGE));
  }

  @Test
  void aResizeWaitsForTheReadOfAnotherClient() throws Exception {
    try (NbdClient reader = client("read-only");
        NbdClient owner = client("disk")) {
      Future<?> read = stopped(readOf(reader, PAGE));
      Future<?> resize = waiting(() -> owner.resize(PAGE));
      goOn.release();
      read.get();
      resize.get();
      assertThat(calls).containsExactly("read", "resize");
    }
  }

  @Test
  void aWriteBehindTheNewEndNeverReachesTheDisk() throws Exception {
    try (NbdClient writer = client("disk");
        NbdClient owner = client("disk")) {
      Future<?> resize = stopped(() -> owner.resize(PAGE));
      Future<?> write = waiting(() -> writer.write(PAGE, ByteBuffer.allocate(PAGE)));
      goOn.release();
      resize.get();
      assertThatThrownBy(write::get).hasCauseInstanceOf(NoSpaceException.class);
      readOf(writer, 0).run();
      assertThat(calls).containsExactly("resize", "read");
    }
  }

  @Test
  void aHoldKeepsAResizeWaiting() throws Exception {
    try (NbdClient owner = client("disk")) {
      Future<?> resize;
      try (NbdServer.Hold _ = server.hold("disk")) {
        resize = waiting(() -> owner.resize(PAGE));
      }
      resize.get();
    }
  }

  @Test
  void aSizeIsMadeOfWholeBlocks() throws IOException {
    try (NbdClient owner = client("disk")) {
      assertThatThrownBy(() -> owner.resize(512)).hasMessageContaining("multiple of 4096");
    }
  }

  @Test
  void aClientMakesFurtherConnectionsAfterItsResize() throws Exception {
    try (NbdClient owner = client("disk")) {
      owner.resize(4 * PAGE);
      Future<?> first = stopped(readOf(owner, 0));
      begun(readOf(owner, 3 * PAGE)).get(10, TimeUnit.SECONDS);
      goOn.release();
      first.get();
    }
  }

  /// A read-only client does not learn that the disk is resizable.
  @Test
  void aReaderGoesOnWithItsConnectionsAfterTheResizeOfAnother() throws Exception {
    try (NbdClient reader = client("read-only");
        NbdClient owner = client("disk")) {
      owner.resize(4 * PAGE);
      Future<?> first = stopped(readOf(reader, 0));
      Future<?> second = waiting(readOf(reader, PAGE));
      goOn.release();
      first.get();
      second.get();
      assertThat(reader.size()).isEqualTo(2 * PAGE);
    }
  }
}
