// SPDX-License-Identifier: Apache-2.0
package io.varve.server.relay;

import static io.varve.server.relay.RelayProtocol.BUFFER;
import static io.varve.server.relay.RelayProtocol.DISCARD;
import static io.varve.server.relay.RelayProtocol.FLUSH;
import static io.varve.server.relay.RelayProtocol.MAX_DATA;
import static io.varve.server.relay.RelayProtocol.MAY_UNMAP;
import static io.varve.server.relay.RelayProtocol.NO_SPACE;
import static io.varve.server.relay.RelayProtocol.OK;
import static io.varve.server.relay.RelayProtocol.ONLY_FAST;
import static io.varve.server.relay.RelayProtocol.READ;
import static io.varve.server.relay.RelayProtocol.STATUS;
import static io.varve.server.relay.RelayProtocol.WRITE;
import static io.varve.server.relay.RelayProtocol.ZERO;

import io.varve.image.device.BlockDevice;
import io.varve.image.storage.NoSpaceException;
import io.varve.ops.cluster.PeerStream;
import java.io.BufferedInputStream;
import java.io.BufferedOutputStream;
import java.io.Closeable;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;

/// A disk that another host has open. Thread-safe; requests are sent one at a time.
///
/// A request that fails with [RelayLostException] leaves its buffers' positions unchanged, so that
/// it can be repeated.
public final class RelayDevice implements BlockDevice, Closeable {
  private final PeerStream stream;
  private final DataInputStream in;
  private final DataOutputStream out;
  private final byte[] buffer = new byte[BUFFER];
  private volatile long size;

  /// Call [#open] next. [#close] interrupts it, like any request.
  public RelayDevice(PeerStream stream) {
    this.stream = stream;
    this.in = new DataInputStream(new BufferedInputStream(stream.input(), BUFFER));
    this.out = new DataOutputStream(new BufferedOutputStream(stream.output(), BUFFER));
  }

  /// Asks the other host for the disk.
  public void open(RelayHello hello) throws RelayLostException {
    try {
      exchange(() -> hello.write(out), () -> size = in.readLong());
    } catch (IOException e) {
      throw new RelayLostException(String.valueOf(e.getMessage()), e);
    }
  }

  private interface Sender {
    void send() throws IOException;
  }

  private interface Receiver<T> {
    T receive() throws IOException;
  }

  private synchronized <T> T exchange(Sender request, Receiver<T> result) throws IOException {
    int status;
    String failure;
    try {
      request.send();
      out.flush();
      status = in.readUnsignedByte();
      if (status == OK) {
        return result.receive();
      }
      failure = in.readUTF();
    } catch (InternalError e) {
      // The client has truncated the memory of a buffer, in the middle of a message.
      stream.close();
      throw new IOException("a buffer of the request is not accessible", e);
    } catch (IOException e) {
      RelayLostException lost = new RelayLostException("the relay has ended: " + e, e);
      try {
        // Part of a message may be left in the stream.
        stream.close();
      } catch (IOException second) {
        lost.addSuppressed(second);
      }
      throw lost;
    }
    throw status == NO_SPACE ? new NoSpaceException(failure) : new IOException(failure);
  }

  private void header(int command, int flags, long offset, long length) throws IOException {
    out.writeByte(command);
    out.writeByte(flags);
    out.writeLong(offset);
    out.writeLong(length);
  }

  @Override
  public long size() {
    return size;
  }

  @Override
  public boolean readOnly() {
    return false;
  }

  private interface Transfer {
    void run(long offset, List<ByteBuffer> pieces, int length) throws IOException;
  }

  /// Gathers the buffers into as few messages as possible.
  private static void inMessages(long offset, ByteBuffer[] buffers, Transfer transfer)
      throws IOException {
    long at = offset;
    List<ByteBuffer> pieces = new ArrayList<>();
    int gathered = 0;
    for (ByteBuffer whole : buffers) {
      for (int start = whole.position(); start < whole.limit(); ) {
        int length = Math.min(MAX_DATA - gathered, whole.limit() - start);
        pieces.add(whole.slice(start, length));
        start += length;
        gathered += length;
        if (gathered == MAX_DATA) {
          transfer.run(at, pieces, gathered);
          at += gathered;
          pieces.clear();
          gathered = 0;
        }
      }
    }
    if (gathered > 0) {
      transfer.run(at, pieces, gathered);
    }
    for (ByteBuffer whole : buffers) {
      whole.position(whole.limit());
    }
  }

  @Override
  public void read(long offset, ByteBuffer... targets) throws IOException {
    inMessages(
        offset,
        targets,
        (at, pieces, length) -> exchange(() -> header(READ, 0, at, length), () -> fill(pieces)));
  }

  private boolean fill(List<ByteBuffer> pieces) throws IOException {
    for (ByteBuffer piece : pieces) {
      while (piece.hasRemaining()) {
        int length = Math.min(buffer.length, piece.remaining());
        in.readFully(buffer, 0, length);
        piece.put(buffer, 0, length);
      }
    }
    return true;
  }

  @Override
  public void write(long offset, ByteBuffer... sources) throws IOException {
    inMessages(
        offset,
        sources,
        (at, pieces, length) -> exchange(() -> send(at, pieces, length), () -> true));
  }

  private void send(long offset, List<ByteBuffer> pieces, int total) throws IOException {
    header(WRITE, 0, offset, total);
    for (ByteBuffer piece : pieces) {
      while (piece.hasRemaining()) {
        int length = Math.min(buffer.length, piece.remaining());
        piece.get(buffer, 0, length);
        out.write(buffer, 0, length);
      }
    }
  }

  @Override
  public void flush() throws IOException {
    exchange(() -> header(FLUSH, 0, 0, 0), () -> true);
  }

  @Override
  public boolean zero(long offset, long length, boolean mayUnmap, boolean onlyFast)
      throws IOException {
    int flags = (mayUnmap ? MAY_UNMAP : 0) | (onlyFast ? ONLY_FAST : 0);
    return exchange(() -> header(ZERO, flags, offset, length), in::readBoolean);
  }

  @Override
  public void discard(long offset, long length) throws IOException {
    exchange(() -> header(DISCARD, 0, offset, length), () -> true);
  }

  @Override
  public Extent status(long offset, long maxLength) throws IOException {
    Extent extent =
        exchange(
            () -> header(STATUS, 0, offset, maxLength),
            () -> new Extent(in.readLong(), in.readBoolean(), in.readInt()));
    if (extent.length() <= 0 || extent.length() > maxLength) {
      throw new IOException("the relay returned an extent of " + extent.length() + " bytes");
    }
    return extent;
  }

  @Override
  public void close() throws IOException {
    stream.close();
  }
}
