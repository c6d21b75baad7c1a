// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static io.varve.testkit.vhost.BlockDriver.OK;
import static io.varve.testkit.vhost.BlockDriver.READ;
import static io.varve.testkit.vhost.BlockDriver.WRITE;
import static io.varve.testkit.vhost.BlockDriver.filled;
import static io.varve.testkit.vhost.BlockDriver.header;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.SharedMemory;
import io.varve.testkit.vhost.BlockDriver;
import io.varve.testkit.vhost.BlockDriver.Buffer;
import io.varve.testkit.vhost.BlockDriver.Request;
import io.varve.testkit.vhost.FrontEndSocket;
import io.varve.testkit.vhost.GuestRam;
import io.varve.testkit.vhost.VhostFrontEnd;
import io.varve.testkit.vhost.VhostFrontEnd.Option;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

/// Stopping, reconnecting, migrating and resizing.
class LifecycleTest extends VhostTestBase {
  @Test
  void aRingStopsOnlyAfterItsRequests() throws Exception {
    try (VhostFrontEnd vm = start();
        FakeDevice.Hold hold = device.hold(1)) {
      Request slow = vm.disk().read(1, 512);
      hold.awaitArrivals(1);
      vm.socket().send(FrontEndSocket.GET_VRING_BASE, FrontEndSocket.longs(0));
      bed.assertNeighbourWorks();
      assertThat(vm.socket().hasInput()).isFalse();

      hold.release();
      ByteBuffer state = vm.socket().receive(FrontEndSocket.GET_VRING_BASE, new ArrayList<>());
      assertThat(slow.isDone()).isTrue();
      assertThat(state.getInt(4)).isEqualTo(vm.disk().ring().availableIndex());

      Request later = vm.disk().read(2, 512);
      vm.socket().sync();
      assertThat(device.calls).containsExactly("read 1");
      vm.resume();
      assertThat(later.data()).isEqualTo(filled(2, 512));
    }
  }

  /// Ends the connection while the read of sector 1 is in flight and that of sector 2 has been
  /// served. The first then fails, as it does when the server stops.
  private List<Request> interrupt(VhostFrontEnd vm) throws Exception {
    try (FakeDevice.Hold hold = device.hold(1)) {
      Request first = vm.disk().read(1, 512);
      hold.awaitArrivals(1);
      Request second = vm.disk().read(2, 512);
      VhostBed.await(() -> device.calls.contains("read 2"));
      device.fail(1, new IOException("the server is stopping"));
      bed.clients.getFirst().disconnect();
      hold.release();
      vm.socket().awaitClosed();
      device.repair();
      device.calls.clear();
      assertThat(bed.clients).isEmpty();
      assertThat(first.isDone()).isFalse();
      return List.of(first, second);
    }
  }

  @Test
  void aReconnectRepeatsExactlyTheRequestsInFlight() throws Exception {
    try (VhostFrontEnd vm = start()) {
      List<Request> requests = interrupt(vm);
      assertThat(requests.getLast().isDone()).isTrue();
      Request meanwhile = vm.disk().read(3, 512);

      vm.connect();
      assertThat(requests.getFirst().data()).isEqualTo(filled(1, 512));
      assertThat(meanwhile.data()).isEqualTo(filled(3, 512));
      assertThat(device.calls).containsExactlyInAnyOrder("read 1", "read 3");
    }
  }

  @Test
  void withoutInflightTrackingRequestsCompleteInOrder() throws Exception {
    try (VhostFrontEnd vm = start(Option.NO_INFLIGHT)) {
      List<Request> requests = interrupt(vm);
      assertThat(requests.getLast().isDone()).isFalse();

      vm.connect();
      assertThat(requests.getFirst().data()).isEqualTo(filled(1, 512));
      assertThat(requests.getLast().data()).isEqualTo(filled(2, 512));
    }
  }

  @Test
  void duringAMigrationRequestsCompleteInOrder() throws Exception {
    try (VhostFrontEnd vm = start()) {
      vm.startLogging();
      List<Request> requests = interrupt(vm);
      assertThat(requests.getLast().isDone()).isFalse();

      vm.connect();
      assertThat(requests.getFirst().data()).isEqualTo(filled(1, 512));
      assertThat(requests.getLast().data()).isEqualTo(filled(2, 512));
    }
  }

  @Test
  void aNewConnectionWaitsForTheRequestsOfTheOldOne() throws Exception {
    try (VhostFrontEnd vm = start();
        FakeDevice.Hold hold = device.hold(1)) {
      vm.disk().write(1, new byte[512]);
      hold.awaitArrivals(1);
      vm.disconnect();
      try (FrontEndSocket next = FrontEndSocket.connect(bed.socket)) {
        next.send(FrontEndSocket.GET_FEATURES, FrontEndSocket.longs());
        // Connections are accepted one after the other.
        VhostFrontEnd.start(bed.socket.resolveSibling("other")).close();
        assertThat(next.hasInput()).isFalse();

        hold.release();
        next.receive(FrontEndSocket.GET_FEATURES, new ArrayList<>());
        assertThat(bed.clients).hasSize(1);
      }
    }
  }

  @Test
  void aKillAfterPublishingDoesNotRepeatThePublishedRequests() throws Exception {
    try (MemoryFile file = MemoryFile.create("test", InflightLog.bytes(8));
        SharedMemory bytes = file.map(0, InflightLog.bytes(8))) {
      InflightLog killed = new InflightLog(bytes, 8);
      assertThat(killed.recover(0xffff)).isNull();
      List.of(5, 1, 7, 0, 3).forEach(killed::taken);
      List.of(7, 1).forEach(killed::completed);

      assertThat(new InflightLog(bytes, 8).recover(0xffff)).containsExactly(5, 1, 7, 0, 3);
      assertThat(new InflightLog(bytes, 8).recover(1)).containsExactly(5, 0, 3);
      assertThat(new InflightLog(bytes, 8).recover(1)).containsExactly(5, 0, 3);
    }
  }

  @Test
  void theDirtyLogHasExactlyTheWrittenPages() throws IOException {
    try (VhostFrontEnd vm = start()) {
      vm.startLogging();
      BlockDriver disk = vm.disk();
      long page = GuestRam.BOUNDARY;
      Buffer status = new Buffer(page + 0x50000, 1, true);
      Buffer data = new Buffer(page - 1, 0x2000, true);
      disk.submit(disk.prepare(List.of(disk.source(header(READ, 0)), data, status))).data();
      Buffer source = new Buffer(page + 0x60000, 512, false);
      disk.submit(disk.prepare(List.of(disk.source(header(WRITE, 0)), source, status))).data();
      vm.pause();

      assertThat(vm.takeDirtyPages())
          .containsExactly(
              disk.ring().usedAddress, page - 0x1000, page, page + 0x1000, status.address());
    }
  }

  @Test
  void aLogThatIsTooSmallStopsTheQueue() throws IOException {
    try (VhostFrontEnd vm = start();
        MemoryFile log = MemoryFile.create("test", 8)) {
      vm.startLogging();
      log.seal();
      vm.socket().call(FrontEndSocket.SET_LOG_BASE, FrontEndSocket.longs(8, 0), log);
      vm.disk().ring().awaitError();
      bed.awaitLog("the dirty log does not cover");
    }
  }

  private void resize(long size) {
    device.size = size;
    bed.clients.getFirst().resized();
  }

  @Test
  void aResizeReachesARunningAPausedAndADisconnectedGuest() throws IOException {
    try (VhostFrontEnd vm = start()) {
      assertThat(vm.awaitResize()).isEqualTo(FakeDevice.SIZE);
      resize(FakeDevice.SIZE + 512);
      assertThat(vm.awaitResize()).isEqualTo(FakeDevice.SIZE + 512);
      assertThat(vm.disk().read(FakeDevice.SIZE / 512, 512).await()).isEqualTo(OK);

      vm.pause();
      vm.resume();
      assertThat(vm.hasResizeNotice()).isFalse();

      vm.pause();
      resize(FakeDevice.SIZE + 1024);
      assertThat(vm.hasResizeNotice()).isFalse();
      vm.resume();
      assertThat(vm.awaitResize()).isEqualTo(FakeDevice.SIZE + 1024);

      vm.disconnect();
      device.size = FakeDevice.SIZE + 2048;
      vm.connect();
      assertThat(vm.awaitResize()).isEqualTo(FakeDevice.SIZE + 2048);
      assertThat(vm.config(0x100, 8).getLong()).isEqualTo(FakeDevice.SIZE / 512 + 4);
    }
  }

  @Test
  void aRemovedSocketKeepsItsClients() throws IOException {
    try (VhostFrontEnd vm = start()) {
      assertThat(bed.clients.getFirst().process()).isEqualTo(ProcessHandle.current().pid());
      bed.server.remove(bed.socket);
      assertThat(bed.socket).doesNotExist();
      assertThat(vm.disk().read(1, 512).await()).isEqualTo(OK);
    }
  }
}
