// SPDX-License-Identifier: Apache-2.0
package io.varve.server.http;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.SocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ByteChannel;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/// A connection on a unix socket as HttpCore takes it: the channels of the JDK give no [Socket] for
/// those.
final class ChannelSocket extends Socket {
  private final SocketChannel channel;

  private final ByteChannel timed = new Timed();

  /// Nanoseconds spent waiting for the client during this request, without the current wait.
  private long waited;

  /// When the current wait began, minus [#waited].
  private volatile @Nullable Long waitingSince;

  ChannelSocket(SocketChannel channel) {
    this.channel = channel;
  }

  void nextRequest() {
    waited = 0;
  }

  /// True if the server is waiting for the client, and has done so for longer than this since the
  /// last request ended. Any thread.
  boolean hasWaited(Duration limit) {
    Long since = waitingSince;
    return since != null && System.nanoTime() - since > limit.toNanos();
  }

  private final class Timed implements ByteChannel {
    @Override
    public int read(ByteBuffer dst) throws IOException {
      return transfer(dst, true);
    }

    @Override
    public int write(ByteBuffer src) throws IOException {
      return transfer(src, false);
    }

    private int transfer(ByteBuffer bytes, boolean read) throws IOException {
      long since = System.nanoTime() - waited;
      waitingSince = since;
      try {
        return read ? channel.read(bytes) : channel.write(bytes);
      } finally {
        waitingSince = null;
        waited = System.nanoTime() - since;
      }
    }

    @Override
    public boolean isOpen() {
      return channel.isOpen();
    }

    @Override
    public void close() throws IOException {
      channel.close();
    }
  }

  @Override
  public InputStream getInputStream() {
    return Channels.newInputStream(timed);
  }

  @Override
  public OutputStream getOutputStream() {
    return Channels.newOutputStream(timed);
  }

  @Override
  public boolean isClosed() {
    return !channel.isOpen();
  }

  @Override
  public boolean isConnected() {
    return true;
  }

  @Override
  public void close() throws IOException {
    channel.close();
  }

  @Override
  public void shutdownOutput() throws IOException {
    channel.shutdownOutput();
  }

  @Override
  public void shutdownInput() throws IOException {
    channel.shutdownInput();
  }

  @Override
  public void setSoTimeout(int timeout) {}

  @Override
  public int getSoTimeout() {
    return 0;
  }

  @Override
  public void setSoLinger(boolean on, int linger) {}

  @Override
  @SuppressWarnings("NullAway") // HttpCore takes null for an address that has no name.
  public InetAddress getInetAddress() {
    return null;
  }

  @Override
  public @Nullable SocketAddress getRemoteSocketAddress() {
    return null;
  }

  @Override
  public @Nullable SocketAddress getLocalSocketAddress() {
    return null;
  }
}
