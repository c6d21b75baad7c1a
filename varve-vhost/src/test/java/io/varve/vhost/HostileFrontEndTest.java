// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static io.varve.testkit.vhost.BlockDriver.OK;
import static io.varve.testkit.vhost.BlockDriver.READ;
import static io.varve.testkit.vhost.BlockDriver.header;
import static io.varve.testkit.vhost.FrontEndSocket.longs;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.ipc.Descriptor;
import io.varve.ffi.ipc.EventFd;
import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.UnixSocket;
import io.varve.testkit.vhost.BlockDriver;
import io.varve.testkit.vhost.BlockDriver.Buffer;
import io.varve.testkit.vhost.BlockDriver.Request;
import io.varve.testkit.vhost.DriverRing;
import io.varve.testkit.vhost.FrontEndSocket;
import io.varve.testkit.vhost.GuestRam;
import io.varve.testkit.vhost.VhostFrontEnd;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/// After each test, the base class checks that another disk still works and nothing has leaked.
class HostileFrontEndTest extends VhostTestBase {
  enum Malformed {
    LOOP(
        "has a loop",
        ring -> ring.describe(ring.tableAddress, 0, GuestRam.BASE, 0, DriverRing.NEXT, 0)),
    NEXT_OUTSIDE(
        "leaves its table",
        ring ->
            ring.describe(
                ring.tableAddress, 0, GuestRam.BASE, 1, DriverRing.NEXT, DriverRing.SIZE)),
    NESTED_INDIRECT(
        "contains another",
        ring -> ring.describe(ring.tableAddress, 0, ring.tableAddress, 16, DriverRing.INDIRECT, 0)),
    INDIRECT_OUTSIDE(
        "invalid indirect table",
        ring -> ring.describe(ring.tableAddress, 0, GuestRam.BASE, -16, DriverRing.INDIRECT, 0)),
    NO_STATUS(
        "no status byte", ring -> ring.describe(ring.tableAddress, 0, GuestRam.BASE, 16, 0, 0)),
    STATUS_OUTSIDE(
        "no status byte",
        ring ->
            ring.describe(
                ring.tableAddress, 0, GuestRam.BASE + GuestRam.SIZE, 1, DriverRing.WRITE, 0)),
    HEAD_OUTSIDE("outside the ring", ring -> ring.offer(DriverRing.SIZE)),
    TOO_MANY("are available", ring -> ring.offer(new int[DriverRing.SIZE + 1]));

    final String message;

    @SuppressWarnings("ImmutableEnumChecker")
    final Consumer<DriverRing> damage;

    Malformed(String message, Consumer<DriverRing> damage) {
      this.message = message;
      this.damage = damage;
    }
  }

  @ParameterizedTest
  @EnumSource
  void aMalformedRingStopsOnlyItsQueue(Malformed malformed) throws IOException {
    try (VhostFrontEnd vm = VhostFrontEnd.start(bed.socket, 2)) {
      DriverRing ring = vm.disk().ring();
      malformed.damage.accept(ring);
      ring.offer(0);

      ring.awaitError();
      bed.awaitLog(malformed.message);
      assertThat(device.calls).isEmpty();
      assertThat(vm.queue(1).read(1, 512).await()).isEqualTo(OK);
      vm.pause();
    }
  }

  @Test
  void aRequestCannotBeInFlightTwice() throws Exception {
    try (VhostFrontEnd vm = start();
        FakeDevice.Hold hold = device.hold(1)) {
      Request request = vm.disk().prepare(READ, 1, vm.disk().target(512));
      vm.disk().ring().offer(request.head(), request.head());
      hold.awaitArrivals(1);
      hold.release();

      vm.disk().ring().awaitError();
      assertThat(request.await()).isEqualTo(OK);
      assertThat(device.calls).containsExactly("read 1");
    }
  }

  @Test
  void theRequestsThatWaitForTheDeviceAreBounded() throws Exception {
    int full = RequestRunner.MAX_WAITING / 64;
    try (VhostFrontEnd vm = VhostFrontEnd.start(bed.socket, full + 1);
        FakeDevice.Hold hold = device.hold(1)) {
      for (int i = 0; i < RequestRunner.MAX_WAITING; i++) {
        vm.queue(i % full).read(1, 512);
      }
      hold.awaitArrivals(RequestRunner.MAX_WAITING);
      // The last of these would be served inline, if it were taken.
      BlockDriver other = vm.queue(full);
      List<Request> more = new ArrayList<>();
      for (int i = 0; i < 9; i++) {
        more.add(other.prepare(READ, i < 8 ? 1 : 2, other.target(512)));
      }
      other.ring().offer(more.stream().mapToInt(Request::head).toArray());
      hold.awaitArrivals(1);
      for (int i = 0; i < 200; i++) {
        bed.assertNeighbourWorks();
      }
      assertThat(device.calls).doesNotContain("read 2");

      hold.release();
      assertThat(more.getLast().await()).isEqualTo(OK);
    }
  }

  @Test
  void kicksWithoutRequestsDoNotStopTheQueue() throws IOException {
    try (VhostFrontEnd vm = start()) {
      EventFd kick = vm.disk().ring().kick;
      for (int i = 0; i < 70; i++) {
        kick.signal();
        while (kick.awaitReadable(Duration.ZERO)) {
          bed.assertNeighbourWorks();
        }
      }
      assertThat(vm.disk().read(1, 512).await()).isEqualTo(OK);
    }
  }

  /// @param part 0 for the header, 1 for the data, 2 for the status
  @ParameterizedTest
  @ValueSource(ints = {0, 1, 2})
  void memoryThatIsTruncatedBeneathARequestEndsOnlyItsConnection(int part) throws IOException {
    try (VhostFrontEnd vm = start()) {
      BlockDriver disk = vm.disk();
      List<Buffer> buffers =
          new ArrayList<>(List.of(disk.source(header(READ, 1)), disk.target(512), disk.target(1)));
      Buffer moved = buffers.get(part);
      buffers.set(part, new Buffer(GuestRam.BOUNDARY + 0x10000, moved.length(), moved.writable()));
      vm.ram().truncate(GuestRam.BOUNDARY);

      disk.submit(disk.prepare(buffers));
      vm.socket().awaitClosed();
      bed.awaitLog("guest memory is no longer accessible");
    }
  }

  @Test
  void aTruncatedRingEndsItsConnectionAfterTheRequestsInFlight() throws Exception {
    try (VhostFrontEnd vm = start();
        FakeDevice.Hold hold = device.hold(1)) {
      vm.disk().read(1, 512);
      vm.disk().read(1, 512);
      hold.awaitArrivals(2);
      device.fail(1, new IOException("bad address"));
      vm.ram().file().resize(0);
      vm.disk().ring().kick.signal();
      hold.release();

      vm.socket().awaitClosed();
      bed.awaitLog("guest memory is no longer accessible");
    }
  }

  private void assertDisconnected(
      String message, int type, ByteBuffer payload, Descriptor... descriptors) throws IOException {
    bed.listen();
    try (FrontEndSocket socket = FrontEndSocket.connect(bed.socket)) {
      socket.send(type, payload, descriptors);
      socket.awaitClosed();
      assertThat(bed.log.getLast()).contains(message);
    }
  }

  @Test
  void invalidMessagesEndTheConnection() throws IOException {
    try (MemoryFile file = MemoryFile.create("test", 4096);
        UnixSocket socket = UnixSocket.create()) {
      assertDisconnected("unsupported message 999", 999, longs());
      assertDisconnected("invalid payload size", FrontEndSocket.SET_VRING_ADDR, longs(0));
      assertDisconnected("no queue 256", FrontEndSocket.SET_VRING_NUM, longs(256));
      assertDisconnected("not an eventfd", FrontEndSocket.SET_VRING_CALL, longs(0), socket);
      assertDisconnected("expected 1 descriptor", FrontEndSocket.SET_VRING_KICK, longs(0));
      assertDisconnected("cannot map", FrontEndSocket.SET_MEM_TABLE, longs(1, 0, 4097, 0, 0), file);
      assertDisconnected(
          "cannot map",
          FrontEndSocket.SET_MEM_TABLE,
          longs(2, 0, 4096, 0, 0, 4096, 1, 0, 0),
          file,
          socket);
      assertDisconnected(
          "invalid region", FrontEndSocket.SET_MEM_TABLE, longs(1, 0, 1L << 46, 0, 0), file);
      assertDisconnected("sealed", FrontEndSocket.SET_LOG_BASE, longs(4096, 0), file);
      assertDisconnected("cannot track", FrontEndSocket.GET_INFLIGHT_FD, longs(0, 0, -1));
      assertDisconnected(
          "sent too many",
          FrontEndSocket.GET_FEATURES,
          longs(),
          Collections.nCopies(9, file).toArray(Descriptor[]::new));
    }
  }

  @Test
  void aFrontEndThatReadsNoRepliesIsDisconnected() throws IOException {
    try (FrontEndSocket socket = FrontEndSocket.connect(bed.socket)) {
      ByteBuffer many = ByteBuffer.allocate(12 * 4000);
      while (many.hasRemaining()) {
        many.put(FrontEndSocket.message(FrontEndSocket.GET_FEATURES, longs()));
      }
      socket.sendBytes(many.flip(), List.of());
      bed.awaitLog("does not read its messages");
    }
  }

  @Test
  void aSocketHasALimitedNumberOfConnections() throws IOException {
    List<FrontEndSocket> sockets = new ArrayList<>();
    try {
      for (int i = 0; i < VhostServer.MAX_CONNECTIONS_PER_SOCKET; i++) {
        sockets.add(FrontEndSocket.connect(bed.socket));
        sockets.getLast().sync();
      }
      sockets.add(FrontEndSocket.connect(bed.socket));
      sockets.getLast().awaitClosed();
      bed.awaitLog("refused a client");
    } finally {
      sockets.forEach(FrontEndSocket::close);
    }
  }

  @Test
  void aVmWithoutSharedMemoryGetsAHintInTheLog() throws IOException {
    try (VhostFrontEnd vm = start()) {
      vm.socket().send(FrontEndSocket.SET_MEM_TABLE, longs(0));
      bed.awaitLog("memory-backend-memfd,share=on");
    }
  }

  @Test
  void theLogIsLimited() {
    List<String> lines = new ArrayList<>();
    AtomicLong now = new AtomicLong();
    LimitedLog log = new LimitedLog("s: ", lines::add, now::get);
    for (int i = 0; i < 100; i++) {
      log.accept("message " + i / 2);
    }
    assertThat(lines).hasSize(LimitedLog.MAX_MESSAGES).doesNotHaveDuplicates();
    now.addAndGet(LimitedLog.PERIOD.toNanos());
    log.accept("later");
    assertThat(lines).endsWith("s: later");
  }
}
