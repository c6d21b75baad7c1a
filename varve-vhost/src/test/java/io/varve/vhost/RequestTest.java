// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static io.varve.testkit.vhost.BlockDriver.DISCARD;
import static io.varve.testkit.vhost.BlockDriver.FLUSH;
import static io.varve.testkit.vhost.BlockDriver.GET_ID;
import static io.varve.testkit.vhost.BlockDriver.IO_ERROR;
import static io.varve.testkit.vhost.BlockDriver.OK;
import static io.varve.testkit.vhost.BlockDriver.READ;
import static io.varve.testkit.vhost.BlockDriver.UNSUPPORTED;
import static io.varve.testkit.vhost.BlockDriver.WRITE;
import static io.varve.testkit.vhost.BlockDriver.WRITE_ZEROES;
import static io.varve.testkit.vhost.BlockDriver.filled;
import static io.varve.testkit.vhost.BlockDriver.header;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.storage.NoSpaceException;
import io.varve.testkit.vhost.BlockDriver;
import io.varve.testkit.vhost.BlockDriver.Buffer;
import io.varve.testkit.vhost.BlockDriver.Request;
import io.varve.testkit.vhost.DriverRing;
import io.varve.testkit.vhost.GuestRam;
import io.varve.testkit.vhost.VhostFrontEnd;
import io.varve.testkit.vhost.VhostFrontEnd.Option;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class RequestTest extends VhostTestBase {
  @ParameterizedTest
  @EnumSource
  void dataSurvivesSeveralTurnsOfTheRing(Option option) throws IOException {
    try (VhostFrontEnd vm = start(option)) {
      for (int i = 0; i < DriverRing.SIZE + 10; i++) {
        assertThat(vm.disk().write(i, filled(~i, 512)).await()).isEqualTo(OK);
        assertThat(vm.disk().read(i, 512).data()).isEqualTo(filled(~i, 512));
      }
    }
  }

  @Test
  void buffersMayEndAnywhere() throws IOException {
    try (VhostFrontEnd vm = start()) {
      BlockDriver disk = vm.disk();
      byte[] all = ByteBuffer.allocate(528).put(header(WRITE, 9)).put(filled(70, 512)).array();
      List<Buffer> write =
          List.of(
              disk.source(Arrays.copyOf(all, 5)),
              disk.source(new byte[0]),
              disk.source(Arrays.copyOfRange(all, 5, 528)),
              disk.target(1));
      List<Buffer> read = List.of(disk.source(header(READ, 9)), disk.target(3), disk.target(510));

      assertThat(disk.submit(disk.prepare(write)).await()).isEqualTo(OK);
      assertThat(disk.submit(disk.prepare(read)).data()).isEqualTo(filled(70, 512));
    }
  }

  @Test
  void aBufferMaySpanTwoRegions() throws IOException {
    try (VhostFrontEnd vm = start()) {
      Buffer across = new Buffer(GuestRam.BOUNDARY - 100, 512, true);
      assertThat(vm.disk().submit(READ, 5, across).data()).isEqualTo(filled(5, 512));
    }
  }

  @Test
  void otherRequestsReachTheDevice() throws IOException {
    try (VhostFrontEnd vm = start()) {
      vm.disk().range(DISCARD, 1, 8, 0).data();
      vm.disk().range(WRITE_ZEROES, 2, 8, 0).data();
      vm.disk().range(WRITE_ZEROES, 3, 8, 1).data();
      vm.disk().write(4, new byte[512]).data();
      vm.disk().submit(FLUSH, 0).data();

      assertThat(device.calls)
          .containsExactly("discard 1", "zero 2", "unmap 3", "write 4", "flush");
      assertThat(vm.disk().submit(GET_ID, 0, vm.disk().target(20)).data())
          .isEqualTo(Arrays.copyOf("pool-disk".getBytes(UTF_8), 20));
    }
  }

  @Test
  void aDriverThatCannotFlushGetsDurableWrites() throws IOException {
    try (VhostFrontEnd vm = start(Option.NO_FLUSH)) {
      vm.disk().write(4, new byte[512]).data();
      assertThat(device.calls).containsExactly("write 4", "flush");
    }
  }

  @Test
  void invalidRequestsFailWithoutReachingTheDevice() throws IOException {
    long sectors = FakeDevice.SIZE / 512;
    try (VhostFrontEnd vm = start()) {
      BlockDriver disk = vm.disk();
      for (Request request :
          List.of(
              disk.read(sectors - 1, 1024),
              disk.read(-1, 512),
              disk.read(1L << 55, 512),
              disk.read(0, 100),
              disk.write(sectors, new byte[512]),
              disk.range(DISCARD, 0, -1, 0),
              disk.submit(READ, 0, disk.source(new byte[512])),
              disk.submit(WRITE, 0, disk.target(512)),
              disk.submit(READ, 0, new Buffer(GuestRam.BASE + GuestRam.SIZE - 511, 512, true)),
              disk.submit(WRITE, 0, new Buffer(GuestRam.BASE - 1, 512, false)),
              disk.submit(disk.prepare(List.of(disk.source(new byte[15]), disk.target(1)))))) {
        assertThat(request.await()).isEqualTo(IO_ERROR);
      }
      assertThat(disk.submit(99, 0).await()).isEqualTo(UNSUPPORTED);
      assertThat(disk.range(DISCARD, 0, 1, 1).await()).isEqualTo(UNSUPPORTED);
      assertThat(device.calls).isEmpty();
      vm.ram().assertMarginsUntouched();
    }
  }

  @Test
  void aReadOnlyDiskRefusesChanges() throws IOException {
    device.readOnly = true;
    try (VhostFrontEnd vm = start()) {
      assertThat(vm.isReadOnly()).isTrue();
      assertThat(vm.disk().write(0, new byte[512]).await()).isEqualTo(IO_ERROR);
      assertThat(vm.disk().range(DISCARD, 0, 1, 0).await()).isEqualTo(IO_ERROR);
      assertThat(device.calls).isEmpty();
    }
  }

  @Test
  void aSlowRequestDelaysNoOther() throws Exception {
    try (VhostFrontEnd vm = VhostFrontEnd.start(bed.socket, 3);
        FakeDevice.Hold hold = device.hold(1)) {
      Request slow = vm.queue(2).read(1, 512);
      hold.awaitArrivals(1);
      for (int queue = 0; queue < 3; queue++) {
        assertThat(vm.queue(queue).read(7, 512).data()).isEqualTo(filled(7, 512));
      }
      assertThat(slow.isDone()).isFalse();
      hold.release();
      assertThat(slow.data()).isEqualTo(filled(1, 512));
    }
  }

  @Test
  void aFailureOfTheDeviceIsReportedAndLogged() throws IOException {
    device.fail(1, new IOException("bad block"));
    try (VhostFrontEnd vm = start()) {
      assertThat(vm.disk().read(1, 512).await()).isEqualTo(IO_ERROR);
      assertThat(vm.disk().read(2, 512).await()).isEqualTo(OK);
      bed.awaitLog("bad block");
    }
  }

  @ParameterizedTest
  @EnumSource(names = {"NO_INFLIGHT", "NO_INDIRECT"})
  void aWriteWaitsForFreeSpace(Option option) throws IOException {
    device.fail(1, new NoSpaceException("the pool is full"));
    try (VhostFrontEnd vm = start(option)) {
      Request write = vm.disk().write(1, filled(9, 512));
      bed.awaitLog("waiting for free space");
      vm.startLogging();
      VhostBed.await(() -> device.calls.size() >= 2);
      assertThat(write.isDone()).isFalse();

      device.repair();
      assertThat(write.await()).isEqualTo(OK);
      assertThat(vm.disk().read(1, 512).data()).isEqualTo(filled(9, 512));
    }
  }

  @Test
  void aWriteThatWaitsForSpaceFailsWhenTheRingStops() throws IOException {
    device.fail(1, new NoSpaceException("the pool is full"));
    try (VhostFrontEnd vm = start()) {
      Request write = vm.disk().write(1, filled(9, 512));
      bed.awaitLog("waiting for free space");

      assertThat(vm.pause()).isEqualTo(vm.disk().ring().availableIndex());
      assertThat(write.await()).isEqualTo(IO_ERROR);
    }
  }
}
