// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.io.EOFException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.locks.ReentrantLock;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLEngineResult;
import javax.net.ssl.SSLEngineResult.HandshakeStatus;
import javax.net.ssl.SSLEngineResult.Status;
import javax.net.ssl.SSLException;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.jspecify.annotations.Nullable;

/// TLS over another wire.
final class TlsWire implements Wire {
  private static final ByteBuffer NOTHING = ByteBuffer.allocate(0);

  private final Wire beneath;
  private final SSLEngine engine;
  private final ReentrantLock sending = new ReentrantLock();

  /// Encrypted bytes that have come, between position and limit.
  private final ByteBuffer received;

  /// Plain bytes for which a reader had no room, between position and limit.
  private final ByteBuffer plain;

  private final ByteBuffer sent;

  private TlsWire(Wire beneath, SSLEngine engine) {
    this.beneath = beneath;
    this.engine = engine;
    int packet = engine.getSession().getPacketBufferSize();
    this.received = ByteBuffer.allocateDirect(4 * packet).limit(0);
    this.plain = ByteBuffer.allocate(engine.getSession().getApplicationBufferSize()).limit(0);
    this.sent = ByteBuffer.allocateDirect(4 * packet);
  }

  static TlsWire server(Wire beneath, NbdTls tls) throws IOException {
    return begin(beneath, tls.engine(null));
  }

  /// @param host the name that the certificate has to have, null for any
  static TlsWire client(Wire beneath, NbdTls tls, @Nullable String host) throws IOException {
    return begin(beneath, tls.engine(host));
  }

  private static TlsWire begin(Wire beneath, SSLEngine engine) throws IOException {
    TlsWire wire = new TlsWire(beneath, engine);
    engine.beginHandshake();
    wire.shakeHands();
    return wire;
  }

  /// Whose certificate the other side has shown, null without one.
  @Nullable String subject() {
    try {
      return engine.getSession().getPeerPrincipal().getName();
    } catch (SSLPeerUnverifiedException _) {
      return null;
    }
  }

  private void shakeHands() throws IOException {
    while (true) {
      HandshakeStatus status = engine.getHandshakeStatus();
      if (status == HandshakeStatus.NEED_TASK) {
        runTasks();
      } else if (status == HandshakeStatus.NEED_WRAP) {
        try {
          write(NOTHING.duplicate());
        } catch (SSLException e) {
          throw tellPeer(e);
        }
      } else if (status == HandshakeStatus.NEED_UNWRAP
          || status == HandshakeStatus.NEED_UNWRAP_AGAIN) {
        try {
          if (unwrap(plain.clear()) < 0) {
            throw new EOFException("the peer disconnected during the TLS handshake");
          }
        } catch (SSLException e) {
          throw tellPeer(e);
        } finally {
          plain.flip();
        }
      } else {
        return;
      }
    }
  }

  /// Sends the alert that the failure has left, so that the other side learns the reason.
  private SSLException tellPeer(SSLException failure) {
    try {
      write(NOTHING.duplicate());
    } catch (IOException again) {
      if (again != failure) {
        failure.addSuppressed(again);
      }
    }
    return failure;
  }

  private void runTasks() {
    Runnable task;
    while ((task = engine.getDelegatedTask()) != null) {
      task.run();
    }
  }

  @Override
  public int read(ByteBuffer dst) throws IOException {
    if (!plain.hasRemaining()) {
      if (dst.remaining() >= plain.capacity()) {
        return unwrap(dst);
      }
      try {
        if (unwrap(plain.clear()) < 0) {
          return -1;
        }
      } finally {
        plain.flip();
      }
    }
    int count = Math.min(dst.remaining(), plain.remaining());
    dst.put(dst.position(), plain, plain.position(), count);
    dst.position(dst.position() + count);
    plain.position(plain.position() + count);
    return count;
  }

  /// Takes one packet that has data, or a step of the handshake. Returns -1 at the end.
  private int unwrap(ByteBuffer dst) throws IOException {
    while (true) {
      SSLEngineResult result = engine.unwrap(received, dst);
      if (result.getStatus() == Status.CLOSED) {
        return -1;
      }
      if (result.getStatus() == Status.BUFFER_UNDERFLOW) {
        received.compact();
        int got = beneath.read(received);
        received.flip();
        if (got < 0) {
          return -1;
        }
        continue;
      }
      if (result.getStatus() == Status.BUFFER_OVERFLOW) {
        throw new IOException("a TLS record is too long");
      }
      if (result.bytesProduced() > 0) {
        return result.bytesProduced();
      }
      HandshakeStatus next = result.getHandshakeStatus();
      if (next == HandshakeStatus.NEED_TASK) {
        runTasks();
        next = engine.getHandshakeStatus();
      }
      if (next == HandshakeStatus.NEED_WRAP) {
        write(NOTHING.duplicate());
      }
      if (next != HandshakeStatus.NOT_HANDSHAKING && next != HandshakeStatus.NEED_UNWRAP) {
        return 0;
      }
    }
  }

  @Override
  public void write(ByteBuffer src) throws IOException {
    sending.lock();
    try {
      do {
        SSLEngineResult result = engine.wrap(src, sent);
        boolean full = result.getStatus() == Status.BUFFER_OVERFLOW;
        boolean closed = result.getStatus() == Status.CLOSED;
        if (full || closed || !src.hasRemaining()) {
          beneath.write(sent.flip());
          sent.clear();
        }
        if (closed) {
          if (src.hasRemaining()) {
            throw new IOException("the peer closed the TLS session");
          }
          return;
        }
      } while (src.hasRemaining());
    } finally {
      sending.unlock();
    }
  }

  @Override
  public void end() throws IOException {
    engine.closeOutbound();
    write(NOTHING.duplicate());
  }

  @Override
  public void close() throws IOException {
    beneath.close();
  }
}
