// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.device.BlockDevice;
import io.varve.nbd.part.DeviceExport;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ReplyHeader;
import io.varve.nbd.protocol.RequestHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Phaser;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// A disk that takes its time does not make the requests of one client wait for one another.
@Timeout(60)
class SlowDiskTest {
  private static final int PAGE = 4096;

  @TempDir Path folder;

  /// Each read waits a moment, and fills the buffer with the number of its page.
  private static class SlowExport implements Export {
    final AtomicInteger under = new AtomicInteger();
    final AtomicInteger most = new AtomicInteger();

    @Override
    public long size() {
      return 1 << 20;
    }

    @Override
    public boolean readOnly() {
      return false;
    }

    @Override
    public void read(long offset, ByteBuffer dst) throws IOException {
      most.accumulateAndGet(under.incrementAndGet(), Math::max);
      try {
        TimeUnit.MILLISECONDS.sleep(3);
      } catch (InterruptedException e) {
        throw new IOException(e);
      }
      while (dst.hasRemaining()) {
        dst.put((byte) (offset / PAGE));
      }
      under.decrementAndGet();
    }

    @Override
    public void write(long offset, ByteBuffer src) {
      src.position(src.limit());
    }

    @Override
    public void flush() throws IOException {}

    @Override
    public boolean zero(long offset, long length, boolean mayPunch, boolean onlyFast) {
      return true;
    }

    @Override
    public void trim(long offset, long length) {}

    @Override
    public void close() {}
  }

  @Test
  void readsManyAtATime() throws IOException {
    SlowExport disk = new SlowExport();
    Path socket = folder.resolve("s");
    try (NbdServer _ = NbdServer.start(ServerOptions.unix(socket), Exports.one("disk", disk));
        RawPeer peer = RawPeer.withDisk(socket, "disk")) {
      int count = 64;
      ByteBuffer requests = ByteBuffer.allocate(count * RequestHeader.LENGTH);
      for (int i = 0; i < count; i++) {
        RequestHeader.encode(requests, false, Command.READ, 0, i, (long) i * PAGE, PAGE);
      }
      peer.send(requests);
      Set<Long> answered = new HashSet<>();
      for (int i = 0; i < count; i++) {
        ByteBuffer reply = peer.receive(ReplyHeader.SIMPLE_LENGTH + PAGE);
        assertThat(reply.getInt(4)).isZero();
        long cookie = reply.getLong(8);
        assertThat(answered.add(cookie)).isTrue();
        assertThat(reply.get(ReplyHeader.SIMPLE_LENGTH)).isEqualTo((byte) cookie);
        assertThat(reply.get(reply.limit() - 1)).isEqualTo((byte) cookie);
      }
      assertThat(disk.most.get()).isGreaterThan(4);
    }
  }

  /// Cannot serve anything without waiting.
  private record ColdDevice(Phaser all) implements BlockDevice {
    @Override
    public long size() {
      return 8 << 20;
    }

    @Override
    public boolean readOnly() {
      return false;
    }

    @Override
    public void read(long offset, ByteBuffer... targets) {
      all.arriveAndAwaitAdvance();
    }

    @Override
    public void write(long offset, ByteBuffer... sources) {
      all.arriveAndAwaitAdvance();
    }

    @Override
    public void flush() {}

    @Override
    public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast) {
      return true;
    }

    @Override
    public void discard(long offset, long length) {}

    @Override
    public Extent status(long offset, long maxLength) {
      return new Extent(maxLength, false, 1);
    }
  }

  /// The requests end only when all have begun.
  @Test
  void coldReadsAndWritesOfAnySizeOverlap() throws IOException {
    List<Integer> lengths = List.of(PAGE, 256 << 10, 4 << 20);
    Phaser all = new Phaser(2 * lengths.size());
    BlockDevice device = new ColdDevice(all);
    Path socket = folder.resolve("s");
    Exports exports = Exports.one("disk", new DeviceExport(device, "", () -> {}));
    try (NbdServer _ = NbdServer.start(ServerOptions.unix(socket), exports);
        RawPeer peer = RawPeer.withDisk(socket, "disk")) {
      for (int length : lengths) {
        ByteBuffer requests = ByteBuffer.allocate(2 * RequestHeader.LENGTH + length);
        RequestHeader.encode(requests, false, Command.READ, 0, length, 0, length);
        RequestHeader.encode(requests, false, Command.WRITE, 0, 0, 0, length);
        peer.send(requests.position(requests.limit()));
      }
      for (int i = 0; i < 2 * lengths.size(); i++) {
        ByteBuffer reply = peer.receive(ReplyHeader.SIMPLE_LENGTH);
        assertThat(reply.getInt(4)).isZero();
        peer.receive((int) reply.getLong(8));
      }
    }
  }

  @Test
  void readsGoOnWhileAFlushIsUnderWay() throws IOException {
    CountDownLatch flushed = new CountDownLatch(1);
    SlowExport disk =
        new SlowExport() {
          @Override
          public void flush() throws IOException {
            try {
              flushed.await();
            } catch (InterruptedException e) {
              throw new IOException(e);
            }
          }
        };
    Path socket = folder.resolve("s");
    try (NbdServer _ = NbdServer.start(ServerOptions.unix(socket), Exports.one("disk", disk));
        RawPeer peer = RawPeer.withDisk(socket, "disk")) {
      ByteBuffer requests = ByteBuffer.allocate(2 * RequestHeader.LENGTH);
      RequestHeader.encode(requests, false, Command.FLUSH, 0, 2, 0, 0);
      RequestHeader.encode(requests, false, Command.READ, 0, 3, 0, PAGE);
      peer.send(requests);
      assertThat(peer.receive(ReplyHeader.SIMPLE_LENGTH + PAGE).getLong(8)).isEqualTo(3);
      flushed.countDown();
      assertThat(peer.receive(ReplyHeader.SIMPLE_LENGTH).getLong(8)).isEqualTo(2);
    }
  }

  @Test
  void aHoldKeepsRequestsWaiting() throws Exception {
    SlowExport disk = new SlowExport();
    Path socket = folder.resolve("s");
    try (NbdServer server = NbdServer.start(ServerOptions.unix(socket), Exports.one("disk", disk));
        RawPeer peer = RawPeer.withDisk(socket, "disk")) {
      ByteBuffer request = ByteBuffer.allocate(RequestHeader.LENGTH);
      try (NbdServer.Hold _ = server.hold("disk")) {
        RequestHeader.encode(request, false, Command.READ, 0, 1, 0, PAGE);
        peer.send(request);
        TimeUnit.MILLISECONDS.sleep(50);
        assertThat(disk.most.get()).isZero();
      }
      assertThat(peer.receive(ReplyHeader.SIMPLE_LENGTH + PAGE).getLong(8)).isEqualTo(1);
    }
  }
}
