// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.QemuImages;
import io.varve.fuzz.Relay;
import io.varve.fuzz.Sandbox;
import io.varve.fuzz.Seed;
import io.varve.fuzz.Trial;
import io.varve.nbd.protocol.ExportFlag;
import io.varve.nbd.protocol.Greeting;
import java.io.Closeable;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// All that a server sends to the client, over a Unix socket. The first byte selects whether the
/// client lists the exports or uses one.
public final class NbdClientTarget implements FuzzTarget {
  private static final byte USE = 0;
  private static final byte LIST = 1;

  /// The bytes that the handshake reads at once.
  private static final int HANDSHAKE_BUFFER = 16 << 10;

  /// The magic numbers of simple, structured and extended replies.
  private static final Pattern REPLY = Pattern.compile("gDf\u0098|f\u008e3\u00ef|n\u008a'\u008c");

  private final QemuImages qemu;
  private final Path socket;
  private final ServerSocketChannel listener =
      ServerSocketChannel.open(StandardProtocolFamily.UNIX);
  private final ExecutorService server =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().factory());

  public NbdClientTarget(Sandbox sandbox) throws IOException {
    qemu = QemuImages.in(sandbox);
    socket = qemu.directory().resolve("nbd");
    listener.bind(UnixDomainSocketAddress.of(socket));
  }

  @Override
  public List<Seed> seeds() throws IOException {
    Path front = socket.resolveSibling("relay");
    Path back = socket.resolveSibling("qemu");
    qemu.written("qcow2", "cluster_size=4k");
    qemu.run(
        List.of("qemu-nbd", "--fork", "-fqcow2", "-x" + NbdSamples.EXPORT, "-k" + back, "image"));
    return List.of(
        seed("qemu", USE, Relay.record(front, back, () -> NbdSamples.use(front)).server()),
        seed("varve", USE, NbdSamples.record(front, () -> NbdSamples.use(front)).server()),
        seed("varve-list", LIST, NbdSamples.record(front, () -> NbdSamples.list(front)).server()),
        seed("simple", USE, simpleReplies()));
  }

  private static Seed seed(String name, byte mode, byte[] replies) {
    return Seed.valid(name, ByteBuffer.allocate(1 + replies.length).put(mode).put(replies).array());
  }

  /// A server without options. It answers a read and two writes.
  private static byte[] simpleReplies() {
    ByteBuffer out = ByteBuffer.allocate(128).putLong(Greeting.MAGIC);
    out.putLong(Greeting.OPTIONS_FOLLOW).putShort((short) Greeting.NO_ZEROES);
    out.putLong(1 << 20).putShort((short) ExportFlag.HAS_FLAGS);
    for (int cookie = 1; cookie <= 3; cookie++) {
      out.putInt(0x67446698).putInt(0).putLong(cookie).put(new byte[cookie == 1 ? 4 : 0]);
    }
    return Arrays.copyOf(out.array(), out.position());
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    if (input.length == 0) {
      return;
    }
    Future<SocketChannel> served =
        server.submit(() -> {
          SocketChannel client = listener.accept();
          replay(client, padded(input));
          return client;
        });
    try (Closeable _ = () -> Relay.await(served).close()) {
      if (input[0] == LIST) {
        NbdSamples.list(socket);
      } else {
        NbdSamples.use(socket);
      }
    }
  }

  /// All replies are sent at once, and the handshake drops what it has read ahead. Padding keeps
  /// the replies to requests out of its buffer.
  private static ByteBuffer padded(byte[] input) {
    Matcher reply = REPLY.matcher(new String(input, ISO_8859_1));
    if (!reply.find(1) || reply.start() > HANDSHAKE_BUFFER) {
      return ByteBuffer.wrap(input).position(1);
    }
    int rest = input.length - reply.start();
    return ByteBuffer.allocate(HANDSHAKE_BUFFER + rest)
        .put(0, input, 1, reply.start() - 1)
        .put(HANDSHAKE_BUFFER, input, reply.start(), rest);
  }

  private static void replay(SocketChannel client, ByteBuffer replies) {
    try {
      client.write(replies);
      client.shutdownOutput();
      ByteBuffer requests = ByteBuffer.allocate(4096);
      while (client.read(requests) >= 0) {
        requests.clear();
      }
    } catch (IOException _) {
      // The client has left without reading everything, and reports why.
    }
  }

  @Override
  public void close() throws IOException {
    try (server) {
      listener.close();
    }
  }
}
