// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import static io.varve.testkit.vhost.FrontEndSocket.GET_CONFIG;
import static io.varve.testkit.vhost.FrontEndSocket.GET_FEATURES;
import static io.varve.testkit.vhost.FrontEndSocket.GET_INFLIGHT_FD;
import static io.varve.testkit.vhost.FrontEndSocket.GET_VRING_BASE;
import static io.varve.testkit.vhost.FrontEndSocket.SET_BACKEND_REQ_FD;
import static io.varve.testkit.vhost.FrontEndSocket.SET_FEATURES;
import static io.varve.testkit.vhost.FrontEndSocket.SET_INFLIGHT_FD;
import static io.varve.testkit.vhost.FrontEndSocket.SET_LOG_BASE;
import static io.varve.testkit.vhost.FrontEndSocket.SET_MEM_TABLE;
import static io.varve.testkit.vhost.FrontEndSocket.SET_VRING_ADDR;
import static io.varve.testkit.vhost.FrontEndSocket.SET_VRING_BASE;
import static io.varve.testkit.vhost.FrontEndSocket.SET_VRING_CALL;
import static io.varve.testkit.vhost.FrontEndSocket.SET_VRING_ENABLE;
import static io.varve.testkit.vhost.FrontEndSocket.SET_VRING_ERR;
import static io.varve.testkit.vhost.FrontEndSocket.SET_VRING_KICK;
import static io.varve.testkit.vhost.FrontEndSocket.SET_VRING_NUM;
import static io.varve.testkit.vhost.FrontEndSocket.allocate;
import static io.varve.testkit.vhost.FrontEndSocket.longs;
import static io.varve.testkit.vhost.FrontEndSocket.message;
import static io.varve.testkit.vhost.FrontEndSocket.pair;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.ipc.Descriptor;
import io.varve.ffi.ipc.MemoryFile;
import io.varve.ffi.ipc.UnixSocket;
import io.varve.testkit.SeededTest;
import io.varve.testkit.vhost.BlockDriver;
import io.varve.testkit.vhost.DriverRing;
import io.varve.testkit.vhost.FrontEndSocket;
import io.varve.testkit.vhost.GuestRam;
import io.varve.testkit.vhost.VhostFrontEnd;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.random.RandomGenerator;

/// Sends a valid conversation with damaged, missing, reordered and split messages and the wrong
/// descriptors. The back end may disconnect, but must throw nothing unexpected and leak nothing.
class MessageFuzzTest extends VhostTestBase {
  private static final int CONVERSATIONS = 60;
  private static final int FILE_BYTES = 1 << 18;

  private record Sent(ByteBuffer bytes, List<Descriptor> descriptors) {
    Sent(int type, ByteBuffer payload, Descriptor... descriptors) {
      this(message(type, payload), new ArrayList<>(List.of(descriptors)));
    }
  }

  @SeededTest(4)
  void damagedMessagesHarmOnlyTheirConnection(RandomGenerator random) throws IOException {
    for (int i = 0; i < CONVERSATIONS; i++) {
      bed.listen();
      List<UnixSocket> sockets = UnixSocket.pair();
      try (VhostFrontEnd vm = new VhostFrontEnd(bed.socket, 1);
          MemoryFile sealed = MemoryFile.create("test", FILE_BYTES);
          UnixSocket back = sockets.getFirst();
          UnixSocket _ = sockets.getLast();
          FrontEndSocket socket = FrontEndSocket.connect(bed.socket)) {
        sealed.seal();
        vm.disk().read(1, 512);
        List<Sent> conversation = conversation(vm, sealed, back);
        damage(conversation, List.of(sealed, back, vm.ram().file(), vm.disk().ring().call), random);
        // A message that is refused ends every conversation, unless a longer one swallows it.
        conversation.add(new Sent(0, allocate(4200)));
        for (Sent each : conversation) {
          int split =
              random.nextInt(4) == 0 ? random.nextInt(1, each.bytes.limit()) : each.bytes.limit();
          socket.sendBytes(each.bytes.slice(0, split), each.descriptors);
          socket.sendBytes(each.bytes.position(split), List.of());
        }
        socket.awaitClosed();
        vm.ram().assertMarginsUntouched();
      }
    }
    assertThat(bed.log)
        .as("the conversations that ended early")
        .anyMatch(line -> !line.contains("message 0"));
  }

  private static List<Sent> conversation(VhostFrontEnd vm, MemoryFile sealed, UnixSocket back) {
    DriverRing ring = vm.disk().ring();
    long layout = 1 | DriverRing.SIZE << 16;
    return new ArrayList<>(
        List.of(
            new Sent(GET_FEATURES, longs()),
            new Sent(SET_BACKEND_REQ_FD, longs(), back),
            new Sent(GET_CONFIG, allocate(72).putInt(4, 60)),
            new Sent(SET_LOG_BASE, longs(FILE_BYTES - 4096, 4096), sealed),
            new Sent(SET_FEATURES, longs(0x1_7400_0200L)),
            new Sent(GET_INFLIGHT_FD, longs(0, 0, layout)),
            new Sent(SET_INFLIGHT_FD, longs(InflightLog.bytes(DriverRing.SIZE), 0, layout), sealed),
            new Sent(SET_MEM_TABLE, vm.ram().table(), vm.ram().file(), vm.ram().file()),
            new Sent(SET_VRING_NUM, longs(pair(0, DriverRing.SIZE))),
            new Sent(SET_VRING_BASE, longs(pair(0, ring.usedIndex()))),
            new Sent(SET_VRING_ADDR, ring.addresses(0, true)),
            new Sent(SET_VRING_ERR, longs(0), ring.error),
            new Sent(SET_VRING_KICK, longs(0), ring.kick),
            new Sent(SET_VRING_ENABLE, longs(pair(0, 1))),
            new Sent(SET_VRING_CALL, longs(0), ring.call),
            new Sent(GET_CONFIG, allocate(20).putInt(4, 8)),
            new Sent(GET_VRING_BASE, longs(0))));
  }

  private static void damage(
      List<Sent> conversation, List<Descriptor> spare, RandomGenerator random) {
    Mutator mutator = new Mutator(random);
    for (int i = random.nextInt(4); i >= 0; i--) {
      int index = random.nextInt(conversation.size());
      Sent sent = conversation.get(index);
      int payload = sent.bytes.limit() - 12;
      switch (random.nextInt(12)) {
        case 0 -> conversation.remove(index);
        case 1 -> Collections.swap(conversation, index, random.nextInt(conversation.size()));
        case 2 -> sent.descriptors.clear();
        case 3 -> sent.descriptors.add(spare.get(random.nextInt(spare.size())));
        case 4 -> sent.descriptors.replaceAll(_ -> spare.get(random.nextInt(spare.size())));
        case 5 -> sent.bytes.putInt(0, random.nextInt(45));
        case 6 -> mutator.mutate(sent.bytes.slice(0, 12));
        // The memory table is left intact, because the margins are checked against it.
        default ->
            mutator.mutate(
                sent.bytes.getInt(0) == SET_MEM_TABLE
                    ? sent.bytes.slice(12, Math.min(8, payload))
                    : sent.bytes.slice(12, payload));
      }
    }
  }

  @SeededTest(4)
  void aDamagedMemoryTableIsMappedOrRefused(RandomGenerator random) throws IOException {
    for (int i = 0; i < CONVERSATIONS / 4; i++) {
      bed.listen();
      try (VhostFrontEnd vm = start()) {
        ByteBuffer table = vm.ram().table();
        new Mutator(random).mutate(table);
        vm.socket().send(SET_MEM_TABLE, table, vm.ram().file(), vm.ram().file());
        vm.disk()
            .submit(
                BlockDriver.READ, 0, new BlockDriver.Buffer(GuestRam.BOUNDARY - 512, 1024, true));
        vm.socket().sendBytes(message(0, longs()), List.of());
        vm.socket().awaitClosed();
      }
    }
    assertThat(bed.log).anyMatch(line -> line.contains("disconnected process"));
  }
}
