// SPDX-License-Identifier: Apache-2.0
package io.varve.testkit.vhost;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ffi.ipc.Descriptor;
import io.varve.ffi.ipc.UnixSocket;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/// The front end's side of a vhost-user socket.
public final class FrontEndSocket implements AutoCloseable {
  public static final int GET_FEATURES = 1;
  public static final int SET_FEATURES = 2;
  public static final int SET_MEM_TABLE = 5;
  public static final int SET_LOG_BASE = 6;
  public static final int SET_VRING_NUM = 8;
  public static final int SET_VRING_ADDR = 9;
  public static final int SET_VRING_BASE = 10;
  public static final int GET_VRING_BASE = 11;
  public static final int SET_VRING_KICK = 12;
  public static final int SET_VRING_CALL = 13;
  public static final int SET_VRING_ERR = 14;
  public static final int GET_PROTOCOL_FEATURES = 15;
  public static final int SET_PROTOCOL_FEATURES = 16;
  public static final int SET_VRING_ENABLE = 18;
  public static final int SET_BACKEND_REQ_FD = 21;
  public static final int GET_CONFIG = 24;
  public static final int GET_INFLIGHT_FD = 31;
  public static final int SET_INFLIGHT_FD = 32;

  static final Duration TIMEOUT = Duration.ofSeconds(60);

  private final UnixSocket socket;

  FrontEndSocket(UnixSocket socket) {
    this.socket = socket;
  }

  public static FrontEndSocket connect(Path path) throws IOException {
    UnixSocket socket = UnixSocket.create();
    try {
      socket.connect(path);
      return new FrontEndSocket(socket);
    } catch (IOException e) {
      socket.close();
      throw e;
    }
  }

  public static ByteBuffer allocate(int size) {
    return ByteBuffer.allocate(size).order(ByteOrder.LITTLE_ENDIAN);
  }

  /// A payload of 64-bit values.
  public static ByteBuffer longs(long... values) {
    ByteBuffer payload = allocate(Long.BYTES * values.length);
    payload.asLongBuffer().put(values);
    return payload;
  }

  /// Two 32-bit values as they follow each other in a payload.
  public static long pair(int first, int second) {
    return Integer.toUnsignedLong(first) | (long) second << Integer.SIZE;
  }

  /// A complete message, which asks for no acknowledgement.
  public static ByteBuffer message(int type, ByteBuffer payload) {
    return allocate(12 + payload.limit())
        .putInt(type)
        .putInt(1)
        .putInt(payload.limit())
        .put(payload.rewind())
        .flip();
  }

  /// Returns false if the back end has closed the connection.
  public boolean sendBytes(ByteBuffer bytes, List<? extends Descriptor> descriptors)
      throws IOException {
    return socket.send(bytes, descriptors);
  }

  public void send(int type, ByteBuffer payload, Descriptor... descriptors) throws IOException {
    if (!sendBytes(message(type, payload), List.of(descriptors))) {
      throw new IOException("the back end has closed the connection");
    }
  }

  /// Sends a message, and returns the payload of its reply.
  public ByteBuffer call(int type, ByteBuffer payload, Descriptor... descriptors)
      throws IOException {
    send(type, payload, descriptors);
    return receive(type, new ArrayList<>());
  }

  /// Waits for a message of this type, and returns its payload.
  public ByteBuffer receive(int type, List<Descriptor> descriptors) throws IOException {
    ByteBuffer header = read(12, descriptors);
    assertThat(header.getInt(0)).as("the type of a message").isEqualTo(type);
    return read(header.getInt(8), descriptors);
  }

  private ByteBuffer read(int size, List<Descriptor> descriptors) throws IOException {
    ByteBuffer bytes = allocate(size);
    while (bytes.hasRemaining()) {
      awaitReadable();
      if (socket.receive(bytes, descriptors) < 0) {
        throw new IOException("the back end has closed the connection");
      }
    }
    return bytes.flip();
  }

  private void awaitReadable() throws IOException {
    assertThat(socket.awaitReadable(TIMEOUT)).as("the back end has answered").isTrue();
  }

  /// Returns when the back end has handled all earlier messages.
  public void sync() throws IOException {
    call(GET_FEATURES, longs());
  }

  public boolean hasInput() throws IOException {
    return socket.awaitReadable(Duration.ZERO);
  }

  /// Discards messages until the back end has closed the connection.
  public void awaitClosed() throws IOException {
    List<Descriptor> descriptors = new ArrayList<>();
    do {
      awaitReadable();
    } while (socket.receive(allocate(4096), descriptors) >= 0);
    descriptors.forEach(Descriptor::close);
  }

  @Override
  public void close() {
    socket.close();
  }
}
