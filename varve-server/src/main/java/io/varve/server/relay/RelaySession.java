// SPDX-License-Identifier: Apache-2.0
package io.varve.server.relay;

import static io.varve.server.relay.RelayProtocol.BUFFER;
import static io.varve.server.relay.RelayProtocol.DISCARD;
import static io.varve.server.relay.RelayProtocol.FAILED;
import static io.varve.server.relay.RelayProtocol.FLUSH;
import static io.varve.server.relay.RelayProtocol.MAX_DATA;
import static io.varve.server.relay.RelayProtocol.MAY_UNMAP;
import static io.varve.server.relay.RelayProtocol.NO_SPACE;
import static io.varve.server.relay.RelayProtocol.OK;
import static io.varve.server.relay.RelayProtocol.ONLY_FAST;
import static io.varve.server.relay.RelayProtocol.READ;
import static io.varve.server.relay.RelayProtocol.STATUS;
import static io.varve.server.relay.RelayProtocol.VERSION;
import static io.varve.server.relay.RelayProtocol.WRITE;
import static io.varve.server.relay.RelayProtocol.ZERO;

import io.varve.image.device.BlockDevice;
import io.varve.image.storage.NoSpaceException;
import io.varve.ops.cluster.PeerStream;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;

/// The owner's end of a relay stream. For one thread.
public final class RelaySession {
  private static final int MAX_MESSAGE = 1000;

  private final DataInputStream in;
  private final DataOutputStream out;

  public RelaySession(PeerStream stream) {
    this.in = new DataInputStream(new BufferedInputStream(stream.input(), BUFFER));
    this.out = new DataOutputStream(new BufferedOutputStream(stream.output(), BUFFER));
  }

  /// Reads the first message. Answer it with [#refuse] or [#serve].
  public RelayHello hello() throws IOException {
    int version = in.readUnsignedByte();
    if (version != VERSION) {
      String reason = "relay version %d, expected %d".formatted(version, VERSION);
      refuse(reason);
      throw new IOException(reason);
    }
    return RelayHello.read(in);
  }

  public void refuse(String reason) throws IOException {
    fail(FAILED, reason);
    out.flush();
  }

  private void fail(int status, String reason) throws IOException {
    out.writeByte(status);
    out.writeUTF(reason.substring(0, Math.min(reason.length(), MAX_MESSAGE)));
  }

  /// Carries out requests until the stream ends.
  ///
  /// @param beforeChange runs before the first request that changes the disk. If it throws, the
  ///   request is neither carried out nor answered.
  public void serve(BlockDevice device, Runnable beforeChange) throws IOException {
    out.writeByte(OK);
    out.writeLong(device.size());
    out.flush();
    boolean changing = false;
    for (int command = in.read(); command >= 0; command = in.read()) {
      Request request = read(command, device.size());
      if (!changing && (command == WRITE || command == ZERO || command == DISCARD)) {
        beforeChange.run();
        changing = true;
      }
      answer(device, request);
      out.flush();
    }
  }

  private record Request(int command, int flags, long offset, long length, ByteBuffer data) {}

  private Request read(int command, long size) throws IOException {
    int flags = in.readUnsignedByte();
    long offset = in.readLong();
    long length = in.readLong();
    boolean hasData = command == READ || command == WRITE;
    if (command > STATUS
        || offset < 0
        || length < 0
        || length > size - offset
        || (hasData && length > MAX_DATA)) {
      throw new IOException(
          "invalid relay request %d for %d bytes at %d".formatted(command, length, offset));
    }
    byte[] data = new byte[hasData ? (int) length : 0];
    if (command == WRITE) {
      in.readFully(data);
    }
    return new Request(command, flags, offset, length, ByteBuffer.wrap(data));
  }

  private void answer(BlockDevice device, Request request) throws IOException {
    ByteBuffer result;
    try {
      result = run(device, request);
    } catch (IOException e) {
      fail(e instanceof NoSpaceException ? NO_SPACE : FAILED, String.valueOf(e.getMessage()));
      return;
    }
    out.writeByte(OK);
    out.write(result.array(), result.arrayOffset(), result.position());
  }

  /// The result ends at the position of the returned buffer.
  private static ByteBuffer run(BlockDevice device, Request request) throws IOException {
    ByteBuffer result = ByteBuffer.allocate(Long.BYTES + 1 + Integer.BYTES);
    switch (request.command) {
      case READ -> {
        device.read(request.offset, request.data);
        return request.data.position(request.data.limit());
      }
      case WRITE -> device.write(request.offset, request.data);
      case FLUSH -> device.flush();
      case DISCARD -> device.discard(request.offset, request.length);
      case ZERO -> {
        boolean mayUnmap = (request.flags & MAY_UNMAP) != 0;
        boolean onlyFast = (request.flags & ONLY_FAST) != 0;
        result.put(flag(device.zero(request.offset, request.length, mayUnmap, onlyFast)));
      }
      default -> {
        BlockDevice.Extent extent = device.status(request.offset, request.length);
        result.putLong(extent.length()).put(flag(extent.zero())).putInt(extent.depth());
      }
    }
    return result;
  }

  private static byte flag(boolean value) {
    return (byte) (value ? 1 : 0);
  }
}
