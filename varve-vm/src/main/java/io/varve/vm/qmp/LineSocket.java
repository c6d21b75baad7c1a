// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.qmp;

import java.io.Closeable;
import java.io.EOFException;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeoutException;

/// A unix socket on which lines go both ways. A thread of its own connects and reads.
///
/// **Threads.** Any may close it; one at a time sends.
final class LineSocket implements Closeable {
  private static final int PIECE = 64 << 10;

  /// Told by the thread that reads.
  interface Listener {
    /// @param line without its end
    /// @throws IOException to end the connection, as broken
    void heard(byte[] line, int length) throws IOException;

    /// Nothing more will come. Once, last.
    void ended(IOException why);
  }

  private final SocketChannel channel;
  private final int longestLine;
  private final Listener listener;
  private final CompletableFuture<Void> connected = new CompletableFuture<>();

  private LineSocket(SocketChannel channel, int longestLine, Listener listener) {
    this.channel = channel;
    this.longestLine = longestLine;
    this.listener = listener;
  }

  /// @param longestLine in bytes; a longer one ends the connection
  /// @throws IOException if nobody listens there
  /// @throws TimeoutException if the connection is not taken in time
  static LineSocket connect(Path socket, Duration longest, int longestLine, Listener listener)
      throws IOException, TimeoutException {
    UnixDomainSocketAddress address = UnixDomainSocketAddress.of(socket);
    LineSocket line =
        new LineSocket(SocketChannel.open(StandardProtocolFamily.UNIX), longestLine, listener);
    Thread.ofPlatform().daemon().name("reads " + socket).start(() -> line.run(address));
    try {
      Waits.get(line.connected, longest);
      return line;
    } catch (ExecutionException e) {
      line.close();
      throw e.getCause() instanceof IOException cause ? cause : new IOException(e.getCause());
    } catch (TimeoutException e) {
      line.close();
      throw e;
    }
  }

  private void run(UnixDomainSocketAddress address) {
    try {
      channel.connect(address);
    } catch (IOException | RuntimeException e) {
      connected.completeExceptionally(e);
      return;
    }
    connected.complete(null);
    try {
      read();
    } catch (IOException e) {
      end(e);
    } catch (RuntimeException | OutOfMemoryError e) {
      end(new IOException("cannot read from the socket: " + e, e));
    }
  }

  private void end(IOException why) {
    try {
      channel.close();
    } catch (IOException e) {
      why.addSuppressed(e);
    }
    listener.ended(why);
  }

  private void read() throws IOException {
    byte[] line = new byte[PIECE];
    int length = 0;
    ByteBuffer piece = ByteBuffer.allocate(PIECE);
    while (channel.read(piece.clear()) >= 0) {
      piece.flip();
      while (piece.hasRemaining()) {
        byte next = piece.get();
        if (next == '\n') {
          listener.heard(line, length);
          length = 0;
          continue;
        }
        if (length == line.length) {
          if (length >= longestLine) {
            throw new IOException("received a line of more than " + longestLine + " bytes");
          }
          line = Arrays.copyOf(line, 2 * length);
        }
        line[length++] = next;
      }
    }
    throw new EOFException("the other side closed the connection");
  }

  /// Sends bytes. By a thread of its own: one that is interrupted would close the socket.
  ///
  /// @throws IOException if they may not have gone out, or not all of them
  void send(byte[] bytes, Duration longest) throws IOException {
    CompletableFuture<Void> sent = new CompletableFuture<>();
    Thread.ofVirtual()
        .start(() -> {
          try {
            ByteBuffer rest = ByteBuffer.wrap(bytes);
            while (rest.hasRemaining()) {
              channel.write(rest);
            }
            sent.complete(null);
          } catch (IOException | RuntimeException e) {
            sent.completeExceptionally(e);
          }
        });
    try {
      Waits.get(sent, longest);
    } catch (ExecutionException e) {
      throw e.getCause() instanceof IOException cause ? cause : new IOException(e.getCause());
    } catch (TimeoutException e) {
      close();
      throw new IOException("timed out writing to the socket", e);
    }
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }
}
