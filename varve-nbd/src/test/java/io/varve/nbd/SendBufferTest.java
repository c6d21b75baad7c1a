// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.LayerFormat;
import io.varve.image.chain.Chain;
import io.varve.image.chain.ChainOptions;
import io.varve.image.chain.OpenGate;
import io.varve.nbd.part.ForwardingExport;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.RequestHeader;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.StandardSocketOptions;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A unix socket takes a long reply as a whole, so that the server need not wait for its client.
class SendBufferTest {
  private static final int MIB = 1 << 20;

  @TempDir Path folder;

  /// Gets a permit for each read that reaches the disk.
  private final Semaphore reads = new Semaphore(0);

  @Test
  void theNextReadBeginsBeforeTheClientHasTakenALongReply() throws Exception {
    Path image = Files.write(folder.resolve("disk.raw"), new byte[2 * MIB]);
    Path socket = folder.resolve("s");
    int length = longReply();
    try (Chain chain =
            Chain.open(image, LayerFormat.RAW, ChainOptions.readWrite(OpenGate.anyPlainFile()));
        NbdServer _ =
            NbdServer.start(ServerOptions.unix(socket), Exports.one("disk", watched(chain)));
        RawPeer peer = RawPeer.withDisk(socket, "disk")) {
      // The server sends the first reply before it looks for the second request.
      for (int cookie = 1; cookie <= 2; cookie++) {
        ByteBuffer request = ByteBuffer.allocate(RequestHeader.LENGTH);
        RequestHeader.encode(request, false, Command.READ, 0, cookie, 0, length);
        peer.send(request);
        assertThat(reads.tryAcquire(30, TimeUnit.SECONDS)).as("read %d began", cookie).isTrue();
      }
    }
  }

  /// Three quarters of what this host lets a socket hold: 312 KiB to 1.5 MiB, by its `wmem_max`. A
  /// socket without the option holds 208 KiB.
  private static int longReply() throws IOException {
    try (SocketChannel probe = SocketChannel.open(StandardProtocolFamily.UNIX)) {
      probe.setOption(StandardSocketOptions.SO_SNDBUF, MIB);
      // The kernel doubles the number, and Java halves it again.
      return probe.getOption(StandardSocketOptions.SO_SNDBUF) / 2 * 3;
    }
  }

  private Export watched(Chain chain) throws IOException {
    return new ForwardingExport(ChainExport.shared(chain, false)) {
      @Override
      public void read(long offset, ByteBuffer dst) throws IOException {
        reads.release();
        super.read(offset, dst);
      }
    };
  }
}
