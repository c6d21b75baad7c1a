// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.nbd.protocol.Greeting;
import io.varve.nbd.protocol.Option;
import io.varve.nbd.protocol.OptionReply;
import io.varve.nbd.protocol.ReplyHeader;
import io.varve.nbd.protocol.RequestHeader;
import java.io.Closeable;
import java.io.IOException;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/// A client that sends whatever a test wants.
final class RawPeer implements Closeable {
  final SocketChannel socket;

  private RawPeer(SocketChannel socket) {
    this.socket = socket;
  }

  /// Connects, and has exchanged greetings.
  static RawPeer greeted(Path server) throws IOException {
    RawPeer peer = connected(server);
    peer.receive(Greeting.LENGTH);
    peer.send(ByteBuffer.allocate(4).putInt(Greeting.FIXED_NEWSTYLE | Greeting.NO_ZEROES));
    return peer;
  }

  static RawPeer connected(Path server) throws IOException {
    return new RawPeer(SocketChannel.open(UnixDomainSocketAddress.of(server)));
  }

  /// Has the disk, with simple replies.
  static RawPeer withDisk(Path server, String name) throws IOException {
    RawPeer peer = greeted(server);
    peer.option(Option.EXPORT_NAME, name.getBytes(StandardCharsets.UTF_8));
    peer.receive(Long.BYTES + Short.BYTES);
    return peer;
  }

  /// Sends what was put into the buffer.
  void send(ByteBuffer bytes) throws IOException {
    bytes.flip();
    while (bytes.hasRemaining()) {
      socket.write(bytes);
    }
  }

  void option(int option, byte[] data) throws IOException {
    send(
        ByteBuffer.allocate(Option.HEADER + data.length)
            .putLong(Greeting.OPTIONS_FOLLOW)
            .putInt(option)
            .putInt(data.length)
            .put(data));
  }

  /// The type of the last reply to an option; what its data are does not matter.
  int reply() throws IOException {
    ByteBuffer header = receive(OptionReply.HEADER);
    int type = header.getInt(12);
    receive(header.getInt(16));
    return type;
  }

  int error(int command, int flags, long offset, int length) throws IOException {
    ByteBuffer request = ByteBuffer.allocate(RequestHeader.LENGTH);
    RequestHeader.encode(request, false, command, flags, 42, offset, length);
    send(request);
    ByteBuffer reply = receive(ReplyHeader.SIMPLE_LENGTH);
    assertThat(reply.getInt(0)).isEqualTo(ReplyHeader.SIMPLE);
    assertThat(reply.getLong(8)).isEqualTo(42);
    return reply.getInt(4);
  }

  ByteBuffer receive(int count) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(count);
    while (bytes.hasRemaining()) {
      if (socket.read(bytes) < 0) {
        throw new java.io.EOFException("the server has ended the connection");
      }
    }
    return bytes.flip();
  }

  /// Waits for the end of the connection; false if something else comes.
  boolean ended() {
    try {
      return socket.read(ByteBuffer.allocate(1)) < 0;
    } catch (IOException _) {
      return true;
    }
  }

  @Override
  public void close() throws IOException {
    socket.close();
  }
}
