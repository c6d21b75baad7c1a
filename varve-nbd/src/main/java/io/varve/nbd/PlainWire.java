// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.io.IOException;
import java.net.SocketAddress;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedChannelException;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/// A socket as it is.
final class PlainWire implements Wire {
  private final SocketChannel socket;
  private final ReentrantLock sending = new ReentrantLock();
  private volatile @Nullable Thread watch;

  /// Why the connection was ended, null if it was not.
  private volatile @Nullable String late;

  PlainWire(SocketChannel socket) {
    this.socket = socket;
  }

  SocketChannel socket() {
    return socket;
  }

  /// Ends the connection after that time, unless [#inTime()] comes before.
  ///
  /// @param failure what the user of this wire is told then
  void endAfter(Duration most, String failure) {
    watch =
        Thread.ofPlatform()
            .daemon()
            .name("nbd-watch")
            .start(() -> {
              try {
                Thread.sleep(most);
                late = "%s (timed out after %d s)".formatted(failure, most.toSeconds());
                socket.close();
              } catch (InterruptedException | IOException _) {
                // In time, or gone already.
              }
            });
  }

  /// Nothing ends the connection any more but its two sides.
  void inTime() {
    Thread watching = watch;
    if (watching != null) {
      watching.interrupt();
    }
  }

  void connect(SocketAddress server) throws IOException {
    try {
      socket.connect(server);
    } catch (ClosedChannelException e) {
      throw closed(e);
    }
  }

  private IOException closed(ClosedChannelException failure) {
    String reason = late;
    return reason == null ? failure : new SocketTimeoutException(reason);
  }

  @Override
  public int read(ByteBuffer dst) throws IOException {
    try {
      return socket.read(dst);
    } catch (ClosedChannelException e) {
      throw closed(e);
    }
  }

  @Override
  public void write(ByteBuffer src) throws IOException {
    sending.lock();
    try {
      while (src.hasRemaining()) {
        socket.write(src);
      }
    } catch (ClosedChannelException e) {
      throw closed(e);
    } finally {
      sending.unlock();
    }
  }

  @Override
  public void close() throws IOException {
    inTime();
    socket.close();
  }
}
