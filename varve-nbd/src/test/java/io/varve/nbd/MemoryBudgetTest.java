// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.nbd.part.ForwardingExport;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.Option;
import io.varve.nbd.protocol.OptionReply;
import io.varve.nbd.protocol.ReplyHeader;
import io.varve.nbd.protocol.RequestHeader;
import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Stuck clients cannot take more than the budget, and others are served without any.
@Timeout(60)
class MemoryBudgetTest {
  private static final int MIB = 1 << 20;
  private static final int SIZE = 8 * MIB;

  @TempDir Path folder;
  private final ByteBuffer content = ByteBuffer.allocate(SIZE);
  private final List<RawPeer> peers = new ArrayList<>();
  private volatile long failFrom = Long.MAX_VALUE;
  private Chain chain;
  private NbdServer server;
  private Path socket;

  private MemoryBudget serve(long limit) throws IOException {
    new Random(1).nextBytes(content.array());
    Path image = Files.write(folder.resolve("disk.raw"), content.array());
    chain = Chain.open(image, LayerFormat.RAW, ChainOptions.readWrite(OpenGate.anyPlainFile()));
    Export export =
        new ForwardingExport(ChainExport.shared(chain, false)) {
          @Override
          public void read(long offset, ByteBuffer dst) throws IOException {
            if (offset >= failFrom) {
              throw new IOException("bad sector");
            }
            super.read(offset, dst);
          }
        };
    socket = folder.resolve("s");
    MemoryBudget budget = new MemoryBudget(limit);
    server = NbdServer.start(ServerOptions.unix(socket), Exports.one("disk", export), budget);
    return budget;
  }

  @AfterEach
  void end() throws IOException {
    for (RawPeer peer : peers) {
      peer.close();
    }
    server.close();
    chain.close();
  }

  private RawPeer peer(boolean structured) throws IOException {
    RawPeer peer = RawPeer.greeted(socket);
    peers.add(peer);
    if (structured) {
      peer.option(Option.STRUCTURED_REPLY, new byte[0]);
      assertThat(peer.reply()).isEqualTo(OptionReply.ACK);
    }
    peer.option(Option.EXPORT_NAME, "disk".getBytes(StandardCharsets.UTF_8));
    peer.receive(Long.BYTES + Short.BYTES);
    return peer;
  }

  private static void ask(RawPeer peer, int command, int flags, long offset, int length)
      throws IOException {
    ByteBuffer request = ByteBuffer.allocate(RequestHeader.LENGTH);
    RequestHeader.encode(request, false, command, flags, 42, offset, length);
    peer.send(request);
  }

  @Test
  void stuckReadersAndWritersStayWithinTheBudget() throws IOException {
    MemoryBudget budget = serve(16 * MIB);
    for (int i = 0; i < 12; i++) {
      RawPeer reader = peer(false);
      ask(reader, Command.READ, 0, 0, 6 * MIB);
      reader.receive(1);
      RawPeer writer = peer(false);
      ask(writer, Command.WRITE, 0, 0, 2 * MIB);
      // More than the socket holds, so the server has begun to take it.
      writer.send(content.slice(0, MIB).position(MIB));
    }
    assertThat(budget.used()).isBetween(8L * MIB, 16L * MIB);

    assertThat(peer(false).error(Command.READ, 0, 0, 4096)).isZero();
    server.disconnect("disk");
    assertThat(budget.used()).isZero();
  }

  @Test
  void longRequestsAreServedInPartsWithoutAnyBudget() throws IOException {
    MemoryBudget budget = serve(0);
    RawPeer simple = peer(false);
    ask(simple, Command.WRITE, 0, 513, 3 * MIB);
    simple.send(content.slice(4 * MIB, 3 * MIB).position(3 * MIB));
    assertThat(simple.receive(ReplyHeader.SIMPLE_LENGTH).getInt(4)).isZero();

    assertThat(simple.error(Command.READ, 0, 513, 3 * MIB)).isZero();
    assertThat(simple.receive(3 * MIB).mismatch(content.slice(4 * MIB, 3 * MIB))).isEqualTo(-1);
    assertThat(budget.used()).isLessThan(64 << 10);

    NbdAddress address = NbdAddress.parse("nbd+unix:///disk?socket=" + socket);
    try (NbdClient client = NbdClient.open(address, ClientOptions.readOnly())) {
      ByteBuffer read = ByteBuffer.allocate(3 * MIB);
      client.read(513, read);
      assertThat(read.clear().mismatch(content.slice(4 * MIB, 3 * MIB))).isEqualTo(-1);
    }
  }

  @Test
  void aReadThatFailsAfterItsFirstPartIsNeverReportedAsSuccess() throws IOException {
    serve(0);
    failFrom = MIB;
    RawPeer simple = peer(false);
    assertThat(simple.error(Command.READ, 0, MIB, 2 * MIB)).isNotZero();
    assertThat(simple.error(Command.READ, 0, 0, 2 * MIB)).isZero();
    assertThatThrownBy(() -> simple.receive(2 * MIB)).isInstanceOf(EOFException.class);

    RawPeer structured = peer(true);
    for (int length : new int[] {2 * MIB, MIB / 2}) {
      ask(structured, Command.READ, Command.DONT_FRAGMENT, 0, length);
      ByteBuffer data = structured.receive(ReplyHeader.STRUCTURED_LENGTH);
      assertThat(data.getShort(4)).as("not the last chunk").isZero();
      assertThat(data.getInt(16)).isEqualTo(Long.BYTES + length);
      assertThat(structured.receive(Long.BYTES + length).slice(Long.BYTES, MIB / 2))
          .isEqualTo(content.slice(0, MIB / 2));
      ByteBuffer last = structured.receive(ReplyHeader.STRUCTURED_LENGTH);
      structured.receive(last.getInt(16));
      assertThat(Short.toUnsignedInt(last.getShort(6)))
          .isEqualTo(length > MIB ? ReplyHeader.ERROR : ReplyHeader.NONE);
    }
  }
}
