// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.Descriptor;
import io.varve.ffi.ipc.UnixSocket;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/// Frames the messages of one socket. Each has a header of three 32-bit values (type, flags and the
/// size of the payload), and may carry descriptors. No method waits. One thread uses it.
final class MessageChannel implements AutoCloseable {
  private static final int HEADER_BYTES = 12;
  private static final int MAX_PAYLOAD = 4096;
  private static final int VERSION = 1;
  private static final int VERSION_MASK = 3;
  private static final int REPLY = 4;
  private static final int NEED_REPLY = 8;

  private final UnixSocket socket;

  // The message that is being received.
  private final ByteBuffer header = allocate(HEADER_BYTES);
  private final List<Descriptor> descriptors = new ArrayList<>();
  private @Nullable ByteBuffer payload;

  private boolean atEnd;

  MessageChannel(UnixSocket socket) {
    this.socket = socket;
  }

  static ByteBuffer allocate(int size) {
    return ByteBuffer.allocate(size).order(ByteOrder.LITTLE_ENDIAN);
  }

  /// True if the front end has closed the connection.
  boolean isAtEnd() {
    return atEnd;
  }

  /// Returns the next message, or null if it has not arrived completely.
  @Nullable Message poll() throws IOException {
    if (!fill(header)) {
      return null;
    }
    MessageType type = MessageType.of(header.getInt(0));
    int flags = header.getInt(4);
    int size = header.getInt(8);
    if ((flags & (VERSION_MASK | REPLY)) != VERSION) {
      throw new ProtocolException("%s: invalid flags %#x".formatted(type, flags));
    }
    if (size < type.minPayload() || size > MAX_PAYLOAD) {
      throw new ProtocolException(
          "%s: invalid payload size %s".formatted(type, Integer.toUnsignedString(size)));
    }
    ByteBuffer body = payload == null ? allocate(size) : payload;
    payload = body;
    if (!fill(body)) {
      return null;
    }
    Message message =
        new Message(type, (flags & NEED_REPLY) != 0, body.flip(), List.copyOf(descriptors));
    header.clear();
    descriptors.clear();
    payload = null;
    return message;
  }

  private boolean fill(ByteBuffer buffer) throws IOException {
    while (buffer.hasRemaining()) {
      int count = socket.receive(buffer, descriptors);
      if (descriptors.size() > UnixSocket.MAX_DESCRIPTORS) {
        throw new ProtocolException("a message has too many descriptors");
      }
      if (count <= 0) {
        atEnd |= count < 0;
        return false;
      }
    }
    return true;
  }

  /// @param payload sent from its start to its limit
  void reply(Message request, ByteBuffer payload, Descriptor... attached) throws IOException {
    atEnd |= !socket.send(frame(request.type().code(), REPLY, payload), List.of(attached));
  }

  static ByteBuffer frame(int code, int flags, ByteBuffer payload) {
    ByteBuffer frame = allocate(HEADER_BYTES + payload.limit());
    return frame
        .putInt(code)
        .putInt(VERSION | flags)
        .putInt(payload.limit())
        .put(payload.rewind())
        .flip();
  }

  /// Closes the descriptors of an incomplete message, but not the socket.
  @Override
  public void close() {
    descriptors.forEach(Descriptor::close);
  }
}
