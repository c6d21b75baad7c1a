// SPDX-License-Identifier: Apache-2.0
package io.varve.server.client;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/// One request to a server on its unix socket, and the answer. The connection ends with it, so that
/// the end of the answer is that of the stream.
public final class ServerCall {
  private static final int MOST_BYTES = 256 << 20;

  /// A server that flushes a busy disk to a slow store.
  private static final Duration LONGEST_ORDER = Duration.ofMinutes(2);

  private static final int PIECE = 64 << 10;

  /// The server that a thread works for, with those that it has started.
  private static final InheritableThreadLocal<@Nullable Own> OWN = new InheritableThreadLocal<>();

  private final Path socket;
  private final Duration longest;

  /// @param longest for the whole call
  public ServerCall(Path socket, Duration longest) {
    this.socket = socket;
    this.longest = longest;
  }

  /// A server in this process.
  public interface Inside {
    Answer answer(String method, String path, @Nullable String body);
  }

  private record Own(Path socket, Inside server, ServerOrders orders) {}

  /// From now on calls of this thread to that server need no connection: the verbs of a server ask
  /// it about its own disks, several times each.
  public static void workFor(Path socket, Inside server, ServerOrders orders) {
    OWN.set(new Own(socket, server, orders));
  }

  private static @Nullable Own own(Path socket) {
    Own own = OWN.get();
    return own != null && own.socket.equals(socket) ? own : null;
  }

  /// The orders for the disks of the server at that socket.
  static ServerOrders orders(Path socket) {
    Own own = own(socket);
    return own == null ? new RemoteOrders(new ServerCall(socket, LONGEST_ORDER)) : own.orders;
  }

  /// @param status of HTTP
  public record Answer(int status, String body) {
    public boolean isGood() {
      return status / 100 == 2;
    }
  }

  /// No server listens there: nothing was sent.
  public static final class NobodyThereException extends IOException {
    private static final long serialVersionUID = 1L;

    NobodyThereException(Path socket, IOException cause) {
      super("no server is listening at " + socket, cause);
    }
  }

  /// @param body JSON, or null for none
  /// @throws NobodyThereException if no server listens there
  /// @throws IOException if no whole answer came; what was asked may have been done
  public Answer send(String method, String path, @Nullable String body) throws IOException {
    Own own = own(socket);
    if (own != null) {
      return own.server.answer(method, path, body);
    }
    try (SocketChannel channel = connect()) {
      Thread watch = Thread.ofVirtual().start(() -> endLate(channel));
      try {
        write(channel, request(method, path, body));
        return read(channel);
      } finally {
        watch.interrupt();
      }
    }
  }

  private void endLate(SocketChannel channel) {
    try {
      Thread.sleep(longest);
      channel.close();
    } catch (InterruptedException | IOException _) {
      // The answer is there.
    }
  }

  private SocketChannel connect() throws IOException {
    try {
      return SocketChannel.open(UnixDomainSocketAddress.of(socket));
    } catch (IOException e) {
      throw new NobodyThereException(socket, e);
    }
  }

  private static byte[] request(String method, String path, @Nullable String body) {
    byte[] content = body == null ? new byte[0] : body.getBytes(StandardCharsets.UTF_8);
    byte[] head =
        """
        %s %s HTTP/1.1\r
        Host: varve\r
        Connection: close\r
        Accept: application/json\r
        Content-Type: application/json\r
        Content-Length: %d\r
        \r
        """
            .formatted(method, path, content.length)
            .getBytes(StandardCharsets.US_ASCII);
    ByteBuffer all = ByteBuffer.allocate(head.length + content.length);
    return all.put(head).put(content).array();
  }

  private static void write(SocketChannel channel, byte[] bytes) throws IOException {
    ByteBuffer rest = ByteBuffer.wrap(bytes);
    while (rest.hasRemaining()) {
      channel.write(rest);
    }
  }

  private static Answer read(SocketChannel channel) throws IOException {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    ByteBuffer piece = ByteBuffer.allocate(PIECE);
    while (channel.read(piece.clear()) >= 0) {
      all.write(piece.array(), 0, piece.position());
      if (all.size() > MOST_BYTES) {
        throw new IOException("the server's response is too long");
      }
    }
    String text = all.toString(StandardCharsets.UTF_8);
    int head = text.indexOf("\r\n\r\n");
    String[] first = text.split(" ", 3);
    if (head < 0 || first.length < 3 || !first[0].startsWith("HTTP/1.")) {
      throw new IOException("the server closed the connection without a response");
    }
    String headers = text.substring(0, head).toLowerCase(Locale.ROOT);
    byte[] body = text.substring(head + 4).getBytes(StandardCharsets.UTF_8);
    int length = headers.indexOf("\r\ncontent-length:");
    if (length >= 0) {
      String rest = headers.substring(length + "\r\ncontent-length:".length());
      if (Integer.parseInt(rest.lines().findFirst().orElse("").strip()) != body.length) {
        throw new IOException("the server's response is truncated");
      }
    }
    return new Answer(Integer.parseInt(first[1]), new String(body, StandardCharsets.UTF_8));
  }
}
