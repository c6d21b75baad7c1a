// SPDX-License-Identifier: Apache-2.0
package io.varve.server.remote;

import java.io.IOException;
import java.io.InputStream;
import java.io.InterruptedIOException;
import java.io.OutputStream;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.time.Duration;

/// Presents a Unix domain channel as the [Socket] that HttpCore expects. Reads and writes time out.
final class UnixSocket extends Socket {
  private final SocketChannel channel;
  private final Selector selector;
  private final SelectionKey key;
  private final Duration timeout;

  /// Takes over the channel.
  UnixSocket(SocketChannel channel, Duration timeout) throws IOException {
    this.channel = channel;
    this.timeout = timeout;
    this.selector = Selector.open();
    this.key = channel.configureBlocking(false).register(selector, 0);
  }

  private void await(int operation) throws IOException {
    key.interestOps(operation);
    if (selector.select(_ -> {}, timeout.toMillis()) == 0) {
      throw Thread.currentThread().isInterrupted()
          ? new InterruptedIOException("interrupted")
          : new SocketTimeoutException("no response within " + timeout.toSeconds() + " s");
    }
  }

  @Override
  public InputStream getInputStream() {
    return new InputStream() {
      @Override
      public int read() throws IOException {
        byte[] one = new byte[1];
        return read(one, 0, 1) < 0 ? -1 : one[0] & 0xff;
      }

      @Override
      public int read(byte[] bytes, int offset, int length) throws IOException {
        int count;
        while ((count = channel.read(ByteBuffer.wrap(bytes, offset, length))) == 0 && length > 0) {
          await(SelectionKey.OP_READ);
        }
        return count;
      }
    };
  }

  @Override
  public OutputStream getOutputStream() {
    return new OutputStream() {
      @Override
      public void write(int one) throws IOException {
        write(new byte[] {(byte) one}, 0, 1);
      }

      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        ByteBuffer rest = ByteBuffer.wrap(bytes, offset, length);
        while (rest.hasRemaining()) {
          if (channel.write(rest) == 0) {
            await(SelectionKey.OP_WRITE);
          }
        }
      }
    };
  }

  @Override
  public void close() throws IOException {
    try (channel) {
      selector.close();
    }
  }
}
