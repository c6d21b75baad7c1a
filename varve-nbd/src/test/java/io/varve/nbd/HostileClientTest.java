// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.LayerFormat;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.Greeting;
import io.varve.nbd.protocol.Option;
import io.varve.nbd.protocol.OptionReply;
import io.varve.nbd.protocol.ReplyHeader;
import io.varve.nbd.protocol.RequestHeader;
import io.varve.testkit.SeededTest;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/// Clients that break the rules, stop in the middle, or never come to the point. Each costs its own
/// connection: afterwards another client has the disk as before.
@Timeout(60)
class HostileClientTest {
  private static final int SIZE = 8 << 20;

  @TempDir Path folder;
  private ServedDisk served;

  @BeforeEach
  void serves() throws IOException {
    serve(Duration.ofMinutes(1));
  }

  private void serve(Duration handshake) throws IOException {
    Path image = folder.resolve("disk.raw");
    try (RandomAccessFile file = new RandomAccessFile(image.toFile(), "rw")) {
      file.setLength(SIZE);
    }
    served =
        ServedDisk.of(
            image, LayerFormat.RAW, options -> options.withConnections(4).withHandshake(handshake));
  }

  @AfterEach
  void othersAreServedAsBefore() throws IOException {
    try (NbdClient client = NbdClient.open(served.address(), ClientOptions.readWrite())) {
      ByteBuffer page = ByteBuffer.allocate(4096);
      client.write(4096, ByteBuffer.allocate(4096).put(0, (byte) 7));
      client.read(4096, page);
      assertThat(page.get(0)).isEqualTo((byte) 7);
    } finally {
      served.close();
    }
  }

  @Test
  void aClientThatNeverChoosesADiskIsLetGo() throws IOException {
    served.close();
    serve(Duration.ofSeconds(1));
    try (RawPeer silent = RawPeer.connected(served.socket);
        RawPeer slow = RawPeer.greeted(served.socket)) {
      silent.receive(Greeting.LENGTH);
      slow.option(Option.LIST, new byte[0]);
      assertThat(slow.reply()).isEqualTo(OptionReply.SERVER);
      assertThat(slow.reply()).isEqualTo(OptionReply.ACK);
      assertThat(silent.ended()).isTrue();
      assertThat(slow.ended()).isTrue();
    }
  }

  @Test
  void clientsBeyondTheLimitAreSentAway() throws IOException {
    try (RawPeer a = RawPeer.withDisk(served.socket, "disk");
        RawPeer b = RawPeer.withDisk(served.socket, "disk");
        RawPeer c = RawPeer.withDisk(served.socket, "disk");
        RawPeer d = RawPeer.withDisk(served.socket, "disk");
        RawPeer tooMany = RawPeer.connected(served.socket)) {
      assertThat(tooMany.ended()).isTrue();
      assertThat(served.server.connections()).hasSize(4);
      assertThat(served.server.disconnect("disk")).isEqualTo(4);
      assertThat(a.ended() && b.ended() && c.ended() && d.ended()).isTrue();
    }
  }

  @Test
  void fuaIsAcceptedOnEveryCommand() throws IOException {
    try (RawPeer peer = RawPeer.withDisk(served.socket, "disk")) {
      assertThat(peer.error(Command.FLUSH, Command.FUA, 0, 0)).isZero();
      assertThat(peer.error(Command.CACHE, Command.FUA, 0, 512)).isZero();
      assertThat(peer.error(Command.TRIM, Command.FUA, 0, 512)).isZero();
      assertThat(peer.error(Command.READ, Command.FUA, 0, 512)).isZero();
    }
  }

  @Test
  void optionsThatMakeNoSenseAreRefusedOneByOne() throws IOException {
    try (RawPeer peer = RawPeer.greeted(served.socket)) {
      peer.option(99, new byte[10]);
      assertThat(peer.reply()).isEqualTo(OptionReply.UNSUPPORTED);
      peer.option(Option.GO, new byte[] {0x7f, -1, -1, -1, 0, 0});
      assertThat(peer.reply()).isEqualTo(OptionReply.INVALID);
      peer.option(Option.LIST, new byte[1]);
      assertThat(peer.reply()).isEqualTo(OptionReply.INVALID);
      peer.option(Option.SET_META_CONTEXT, new byte[8]);
      assertThat(peer.reply()).isEqualTo(OptionReply.INVALID);
      peer.option(Option.STARTTLS, new byte[0]);
      assertThat(peer.reply()).isEqualTo(OptionReply.POLICY);
      peer.option(Option.INFO, new byte[100_000]);
      assertThat(peer.reply()).isEqualTo(OptionReply.TOO_BIG);
      peer.option(Option.GO, new byte[] {0, 0, 0, 1, 'x', 0, 0});
      assertThat(peer.reply()).isEqualTo(OptionReply.UNKNOWN);
    }
  }

  @Test
  void requestsOutsideTheDiskFailByThemselves() throws IOException {
    try (RawPeer peer = RawPeer.withDisk(served.socket, "disk")) {
      assertThat(peer.error(Command.READ, 0, SIZE - 1, 2)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(Command.READ, 0, -4096, 4096)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(Command.READ, 0, 0, -1)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(Command.WRITE_ZEROES, 0, SIZE, 1)).isEqualTo(ErrorNumber.ENOSPC);
      assertThat(peer.error(Command.TRIM, 0, SIZE, 1)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(Command.BLOCK_STATUS, 0, 0, 1)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(77, 0, 0, 1)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(Command.FLUSH, 1 << 9, 0, 0)).isEqualTo(ErrorNumber.EINVAL);
      assertThat(peer.error(Command.FLUSH, 0, 0, 0)).isZero();
    }
  }

  @Test
  void aWriteBeyondTheEndIsSkippedWithItsData() throws IOException {
    try (RawPeer peer = RawPeer.withDisk(served.socket, "disk")) {
      ByteBuffer request = ByteBuffer.allocate(RequestHeader.LENGTH + 5000);
      RequestHeader.encode(request, false, Command.WRITE, 0, 1, SIZE - 1, 5000);
      peer.send(request.position(request.limit()));
      assertThat(peer.receive(ReplyHeader.SIMPLE_LENGTH).getInt(4)).isEqualTo(ErrorNumber.ENOSPC);
      assertThat(peer.error(Command.FLUSH, 0, 0, 0)).isZero();
    }
  }

  @Test
  void aClientThatReadsNoReplyHoldsUpNobodyElse() throws IOException {
    try (RawPeer stuck = RawPeer.withDisk(served.socket, "disk")) {
      ByteBuffer requests = ByteBuffer.allocate(64 * RequestHeader.LENGTH);
      for (int i = 0; i < 64; i++) {
        RequestHeader.encode(requests, false, Command.READ, 0, i, 0, 1 << 20);
      }
      stuck.send(requests);
      othersAreServed();
      // The server can end it all the same.
      assertThat(served.server.disconnect("disk")).isPositive();
      assertThat(served.server.connections()).isEmpty();
    }
  }

  private void othersAreServed() throws IOException {
    try (NbdClient client = NbdClient.open(served.address(), ClientOptions.readWrite())) {
      client.write(0, ByteBuffer.allocate(4096));
      client.flush();
    }
  }

  @Test
  void aClientThatDiesInTheMiddleOfAWriteLeavesTheRestOfTheDisk() throws IOException {
    try (RawPeer peer = RawPeer.withDisk(served.socket, "disk")) {
      ByteBuffer half = ByteBuffer.allocate(RequestHeader.LENGTH + 1000);
      RequestHeader.encode(half, false, Command.WRITE, 0, 1, 0, 1 << 20);
      peer.send(half.position(half.limit()));
    }
  }

  @Test
  void whatIsNoRequestEndsTheConnection() throws IOException {
    try (RawPeer peer = RawPeer.withDisk(served.socket, "disk")) {
      peer.send(ByteBuffer.allocate(RequestHeader.LENGTH).position(RequestHeader.LENGTH));
      assertThatThrownBy(() -> peer.receive(1)).isInstanceOf(IOException.class);
    }
  }

  @SeededTest(20)
  void anyBytesAreTaken(RandomGenerator random) throws IOException {
    byte[] noise = new byte[random.nextInt(1, 5000)];
    random.nextBytes(noise);
    boolean disk = random.nextBoolean();
    try (RawPeer peer =
        disk ? RawPeer.withDisk(served.socket, "disk") : RawPeer.greeted(served.socket)) {
      if (random.nextBoolean()) {
        // As far as the magic number it looks right.
        ByteBuffer start = ByteBuffer.wrap(noise);
        if (disk && noise.length >= Integer.BYTES) {
          start.putInt(RequestHeader.MAGIC);
        } else if (!disk && noise.length >= Long.BYTES) {
          start.putLong(Greeting.OPTIONS_FOLLOW);
        }
      }
      peer.send(ByteBuffer.wrap(noise).position(noise.length));
    } catch (IOException _) {
      // The server has had enough of it before its end.
    }
  }
}
