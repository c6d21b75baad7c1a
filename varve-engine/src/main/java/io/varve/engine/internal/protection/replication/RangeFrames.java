// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.replication;

import io.varve.engine.DamagedException;
import io.varve.engine.ProblemCode;
import io.varve.engine.VarveException;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.image.diff.internal.DiffReader;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.util.zip.CRC32C;
import org.jspecify.annotations.Nullable;

/// Transfers ranges of a disk or a file as frames with a CRC32C each. The transport provides
/// authenticity; a cryptographic digest here would cost more than the transfer itself.
final class RangeFrames implements DiffReader.Receiver {
  static final int MAX_DATA = 1 << 20;

  /// The size in which data is read and sent. It stays in the CPU's cache between the copies.
  static final int CHUNK = 256 << 10;

  private static final byte DATA = 'D';
  private static final byte ZERO = 'Z';
  private static final byte END = 'E';
  private static final byte ABORT = 'X';

  /// Type, offset and length.
  private static final int HEADER = 17;

  private static final byte[] EMPTY = {};

  private final WireProtocol wire;
  private final ByteBuffer header = ByteBuffer.allocate(HEADER);
  private final CRC32C crc = new CRC32C();
  private byte[] copy = EMPTY;
  private long frames;
  private long dataBytes;

  private RangeFrames(WireProtocol wire) {
    this.wire = wire;
  }

  /// Produces ranges, ascending.
  @FunctionalInterface
  interface Source {
    void writeTo(DiffReader.Receiver sink) throws IOException;
  }

  /// The result of [#send].
  ///
  /// @param failure why the source failed. The peer has been notified, and the connection is usable
  record Sent(long dataBytes, @Nullable VarveException failure) {}

  /// @throws IOException if the connection broke
  static Sent send(WireProtocol wire, Source source) throws IOException {
    RangeFrames out = new RangeFrames(wire);
    VarveException failure = null;
    try {
      source.writeTo(out);
    } catch (IOException | RuntimeException e) {
      if (wire.isBroken()) {
        throw e;
      }
      failure = Problems.of(e);
    }
    out.write(failure == null ? END : ABORT, 0, out.frames, EMPTY, 0, 0);
    if (failure != null) {
      wire.refuse(failure);
    }
    wire.flush();
    return new Sent(out.dataBytes, failure);
  }

  @Override
  public void data(long start, ByteBuffer bytes) throws IOException {
    int length = bytes.remaining();
    if (bytes.hasArray()) {
      write(DATA, start, length, bytes.array(), bytes.arrayOffset() + bytes.position(), length);
    } else {
      copy = length > copy.length ? new byte[length] : copy;
      bytes.get(copy, 0, length);
      write(DATA, start, length, copy, 0, length);
    }
    dataBytes += length;
  }

  @Override
  public void zero(long start, long length) throws IOException {
    write(ZERO, start, length, EMPTY, 0, 0);
  }

  private void write(byte type, long start, long length, byte[] data, int at, int count)
      throws IOException {
    header.clear().put(type).putLong(start).putLong(length);
    wire.out().write(header.array());
    wire.out().write(data, at, count);
    wire.out().writeInt(checksum(data, at, count));
    frames++;
  }

  private int checksum(byte[] data, int at, int count) {
    crc.reset();
    crc.update(header.array());
    crc.update(data, at, count);
    return (int) crc.getValue();
  }

  /// Passes frames to `sink` up to the last one. If this fails for any reason other than the peer's
  /// refusal, the connection is [WireProtocol#isOutOfStep].
  ///
  /// @param from the offset before which no range may start
  /// @param limit the offset after which no range may end
  static void receive(WireProtocol wire, long from, long limit, DiffReader.Receiver sink)
      throws IOException {
    wire.setOutOfStep(true);
    boolean complete = new RangeFrames(wire).read(from, limit, sink);
    wire.setOutOfStep(false);
    if (!complete) {
      throw wire.answer().invalid();
    }
  }

  /// Returns false if the peer aborted.
  private boolean read(long from, long limit, DiffReader.Receiver sink) throws IOException {
    byte[] data = EMPTY;
    for (long reached = from; ; frames++) {
      wire.readFully(header.array(), HEADER);
      byte type = header.get(0);
      long start = header.getLong(1);
      long length = header.getLong(9);
      if (type == DATA && (length <= 0 || length > MAX_DATA)) {
        throw damaged("a frame has " + length + " bytes");
      }
      int count = type == DATA ? (int) length : 0;
      data = count > data.length ? new byte[count] : data;
      wire.readFully(data, count);
      if (wire.readInt() != checksum(data, 0, count)) {
        throw damaged("a frame's checksum does not match");
      }
      if ((type == END || type == ABORT) && length == frames) {
        return type == END;
      }
      if (type != DATA && type != ZERO) {
        throw damaged("a frame is missing or has an unknown type");
      }
      if (length <= 0 || start < reached || start > limit - length) {
        throw damaged(
            "it has %d bytes at %d, expected a range from %d to %d"
                .formatted(length, start, reached, limit));
      }
      reached = start + length;
      if (type == DATA) {
        sink.data(start, ByteBuffer.wrap(data, 0, count));
      } else {
        sink.zero(start, length);
      }
    }
  }

  /// Receives exactly `length` bytes, without gaps.
  static void receiveAll(WireProtocol wire, long from, long length, OutputStream out)
      throws IOException {
    long[] next = {from};
    receive(
        wire,
        from,
        from + length,
        new DiffReader.Receiver() {
          @Override
          public void data(long start, ByteBuffer bytes) throws IOException {
            if (start != next[0]) {
              throw damaged("it has a gap at " + next[0]);
            }
            next[0] += bytes.remaining();
            out.write(bytes.array(), bytes.arrayOffset() + bytes.position(), bytes.remaining());
          }

          @Override
          public void zero(long start, long count) {
            throw damaged("it has a gap at " + next[0]);
          }
        });
    if (next[0] != from + length) {
      throw damaged("it ends at %d, expected %d".formatted(next[0], from + length));
    }
  }

  /// The counterpart of [#receiveAll], from offset 0.
  static OutputStream asStream(DiffReader.Receiver sink) {
    return new OutputStream() {
      private long position;

      @Override
      public void write(int value) throws IOException {
        write(new byte[] {(byte) value}, 0, 1);
      }

      @Override
      public void write(byte[] bytes, int offset, int length) throws IOException {
        for (int done = 0; done < length; done += CHUNK) {
          int step = Math.min(CHUNK, length - done);
          sink.data(position, ByteBuffer.wrap(bytes, offset + done, step));
          position += step;
        }
      }
    };
  }

  private static DamagedException damaged(String why) {
    return new DamagedException(
        ProblemCode.DAMAGED_STREAM,
        "the transfer is damaged: " + why,
        "Try again. If it recurs, check the memory and the network of both hosts.");
  }
}
