// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.image.storage.Storage;
import io.varve.nbd.protocol.ExportInfo;
import io.varve.nbd.protocol.Greeting;
import io.varve.nbd.protocol.Option;
import io.varve.nbd.protocol.OptionReply;
import io.varve.nbd.protocol.ReplyHeader;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/// A server that sends what the protocol does not allow.
@Timeout(60)
class HostileServerTest {
  @TempDir Path folder;

  private NbdAddress address() {
    return new NbdAddress(UnixDomainSocketAddress.of(folder.resolve("s")), "disk", false);
  }

  @Test
  void listsAnExportWhoseNameIsTooLongToAskFor() throws Exception {
    ByteBuffer out = ByteBuffer.allocate(8192).putLong(Greeting.MAGIC);
    out.putLong(Greeting.OPTIONS_FOLLOW).putShort((short) Greeting.FIXED_NEWSTYLE);
    reply(out, Option.EXTENDED_HEADERS, OptionReply.ACK, 0);
    reply(out, Option.LIST, OptionReply.SERVER, 5004).putInt(5000).put(new byte[5000]);
    reply(out, Option.LIST, OptionReply.ACK, 0);

    try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        ExecutorService thread = Executors.newSingleThreadExecutor()) {
      server.bind(address().server());
      Future<SocketChannel> served =
          thread.submit(() -> {
            SocketChannel client = server.accept();
            client.write(out.flip());
            return client;
          });
      assertThatThrownBy(() -> NbdClient.list(address(), ClientOptions.readOnly()))
          .isInstanceOf(ProtocolException.class);
      served.get().close();
    }
  }

  private static ByteBuffer reply(ByteBuffer out, int option, int type, int length) {
    return out.putLong(OptionReply.MAGIC).putInt(option).putInt(type).putInt(length);
  }

  /// The sum of the two extents overflows.
  @ParameterizedTest
  @ValueSource(longs = {0, Export.ZERO})
  void reportsExtentsFarBeyondTheDisk(long flags) throws Exception {
    ByteBuffer handshake = ByteBuffer.allocate(256).putLong(Greeting.MAGIC);
    handshake.putLong(Greeting.OPTIONS_FOLLOW).putShort((short) Greeting.FIXED_NEWSTYLE);
    reply(handshake, Option.EXTENDED_HEADERS, OptionReply.ACK, 0);
    reply(handshake, Option.SET_META_CONTEXT, OptionReply.META_CONTEXT, 19).putInt(0);
    reply(
        handshake.put(Export.ALLOCATION.getBytes(UTF_8)),
        Option.SET_META_CONTEXT,
        OptionReply.ACK,
        0);
    reply(handshake, Option.GO, OptionReply.INFO, 12).putShort((short) ExportInfo.EXPORT);
    reply(handshake.putLong(4096).putShort((short) 1), Option.GO, OptionReply.ACK, 0);
    ByteBuffer status = ByteBuffer.allocate(72).putInt(0x6e8a278c).putShort((short) 1);
    status.putShort((short) ReplyHeader.STATUS_EXTENDED).putLong(1).putLong(0).putLong(40);
    status.putLong(2).putLong(Long.MAX_VALUE).putLong(flags).putLong(Long.MAX_VALUE).putLong(flags);

    try (ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
        ExecutorService thread = Executors.newSingleThreadExecutor()) {
      server.bind(address().server());
      Future<SocketChannel> served =
          thread.submit(() -> {
            SocketChannel client = server.accept();
            client.write(handshake.flip());
            return client;
          });
      try (NbdClient disk = NbdClient.open(address(), ClientOptions.readOnly());
          SocketChannel client = served.get()) {
        client.write(status.flip());
        client.shutdownOutput();

        assertThat(disk.nextData(0)).isEqualTo(flags == 0 ? new Storage.DataRange(0, 4096) : null);
      }
    }
  }
}
