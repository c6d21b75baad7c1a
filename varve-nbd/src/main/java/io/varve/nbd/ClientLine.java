// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.ReplyHeader;
import io.varve.nbd.protocol.RequestHeader;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/// One connection of a client that has a disk. One thread at a time uses it, for one request.
final class ClientLine implements Closeable {
  /// Data up to this go with their header in one call of the system.
  private static final int TOGETHER = 64 << 10;

  private static final byte[] ZEROS = new byte[16 << 10];

  private static final int IN_BYTES = 256 << 10;

  private final String server;
  private final Wire wire;
  private final Input in;
  private final boolean extended;
  private final boolean structured;
  private final ByteBuffer out =
      ByteBuffer.allocateDirect(RequestHeader.EXTENDED_LENGTH + TOGETHER);
  private final ReplyHeader header = new ReplyHeader();
  private long cookie;

  /// What the server said went wrong with the request, 0 for nothing.
  private int error;

  private String errorText = "";

  ClientLine(String server, Wire wire, ExportDetails details) {
    this.server = server;
    this.wire = wire;
    this.in = new Input(wire, IN_BYTES);
    this.extended = details.extended();
    this.structured = details.structured();
  }

  /// Fills `dst`, which is at most as long as a request may be.
  void read(long offset, ByteBuffer dst) throws IOException {
    int length = dst.remaining();
    int start = dst.position();
    ask(Command.READ, 0, offset, length, out.limit(0));
    int filled = 0;
    do {
      nextHeader();
      if (header.simple() && structured) {
        throw new ProtocolException(server + ": a read was answered without a chunk");
      }
      if (header.simple()) {
        if (header.error() == 0) {
          fill(dst, start, length);
          filled = length;
        }
      } else if (header.type() == ReplyHeader.DATA || header.type() == ReplyHeader.HOLE) {
        filled += piece(dst, start, offset, length, filled);
      } else {
        rest();
      }
    } while (!header.done());
    finish(Command.READ, offset);
    if (filled != length) {
      throw new ProtocolException("%s: received %d of %d bytes".formatted(server, filled, length));
    }
    dst.position(start + length);
  }

  /// Takes a part of the data. Returns its length.
  private int piece(ByteBuffer dst, int start, long offset, int length, int filled)
      throws IOException {
    boolean hole = header.type() == ReplyHeader.HOLE;
    long head = hole ? Long.BYTES + Integer.BYTES : Long.BYTES;
    if (header.length() < head || hole && header.length() != head) {
      throw new ProtocolException(server + ": a chunk of data is too short");
    }
    in.require((int) head, () -> {});
    long at = in.bytes().getLong() - offset;
    long part = hole ? Integer.toUnsignedLong(in.bytes().getInt()) : header.length() - Long.BYTES;
    if (at < 0 || part <= 0 || part > length - (long) filled || at > length - part) {
      throw new ProtocolException(server + ": a chunk contains data that was not requested");
    }
    int from = start + (int) at;
    if (hole) {
      for (long done = 0; done < part; done += ZEROS.length) {
        dst.put(from + (int) done, ZEROS, 0, (int) Math.min(ZEROS.length, part - done));
      }
    } else {
      fill(dst, from, (int) part);
    }
    return (int) part;
  }

  /// Takes data into a part of a buffer: first what has come already, the rest from the socket.
  private void fill(ByteBuffer dst, int from, int length) throws IOException {
    int limit = dst.limit();
    dst.limit(from + length).position(from);
    try {
      int there = Math.min(length, in.bytes().remaining());
      dst.put(in.bytes().slice(in.bytes().position(), there));
      in.bytes().position(in.bytes().position() + there);
      while (dst.hasRemaining()) {
        if (wire.read(dst) < 0) {
          throw new java.io.EOFException(server + ": the server has gone");
        }
      }
    } finally {
      dst.limit(limit);
    }
  }

  /// Writes all of `src`, which is at most as long as a request may be.
  void write(long offset, ByteBuffer src) throws IOException {
    int flags = extended ? Command.PAYLOAD : 0;
    ask(Command.WRITE, flags, offset, src.remaining(), src);
    finishWithoutData(Command.WRITE, offset);
  }

  /// Sends a request that has no data, and waits until it has succeeded.
  void call(int command, int flags, long offset, long length) throws IOException {
    ask(command, flags, offset, length, out.limit(0));
    finishWithoutData(command, offset);
  }

  private void finishWithoutData(int command, long offset) throws IOException {
    do {
      nextHeader();
      rest();
    } while (!header.done());
    finish(command, offset);
  }

  /// Takes block status: the stretches of all chosen contexts, each context at a time.
  interface ContextSink {
    /// False if no more is wanted of this context.
    boolean stretch(int context, long length, long flags) throws IOException;
  }

  void status(long offset, long length, boolean one, ContextSink sink) throws IOException {
    ask(Command.BLOCK_STATUS, one ? Command.ONE_EXTENT : 0, offset, length, out.limit(0));
    do {
      nextHeader();
      int type = header.type();
      if (type == ReplyHeader.STATUS || type == ReplyHeader.STATUS_EXTENDED) {
        stretches(type == ReplyHeader.STATUS_EXTENDED, sink);
      } else {
        rest();
      }
    } while (!header.done());
    finish(Command.BLOCK_STATUS, offset);
  }

  private void stretches(boolean wide, ContextSink sink) throws IOException {
    int head = wide ? 2 * Integer.BYTES : Integer.BYTES;
    int each = wide ? 2 * Long.BYTES : 2 * Integer.BYTES;
    long left = header.length() - head;
    if (left < each || left % each != 0) {
      throw new ProtocolException(server + ": a chunk of block status has an odd length");
    }
    in.require(head, () -> {});
    int context = in.bytes().getInt();
    in.bytes().position(in.bytes().position() + head - Integer.BYTES);
    boolean wanted = true;
    for (; left > 0; left -= each) {
      in.require(each, () -> {});
      ByteBuffer bytes = in.bytes();
      long length = wide ? bytes.getLong() : Integer.toUnsignedLong(bytes.getInt());
      long flags = wide ? bytes.getLong() : Integer.toUnsignedLong(bytes.getInt());
      if (length <= 0) {
        throw new ProtocolException(server + ": a stretch of block status has no length");
      }
      wanted = wanted && sink.stretch(context, length, flags);
    }
  }

  private void ask(int command, int flags, long offset, long length, ByteBuffer with)
      throws IOException {
    error = 0;
    errorText = "";
    int data = command == Command.WRITE ? with.remaining() : 0;
    out.clear();
    RequestHeader.encode(out, extended, command, flags, ++cookie, offset, length);
    if (data > 0 && data <= TOGETHER) {
      out.put(with);
    }
    wire.write(out.flip());
    if (data > TOGETHER) {
      wire.write(with);
    }
  }

  /// Waits for the header of the next reply or chunk.
  private void nextHeader() throws IOException {
    in.require(Integer.BYTES, () -> {});
    int length = ReplyHeader.length(in.bytes().getInt(in.bytes().position()));
    if (length == 0) {
      throw new ProtocolException(server + ": a reply does not begin as one");
    }
    in.require(length, () -> {});
    header.decode(in.bytes());
    if (header.cookie() != cookie || header.length() < 0) {
      throw new ProtocolException(server + ": a reply to an unknown request");
    }
    if (header.simple()) {
      error = header.error();
    }
  }

  /// Takes the payload of a chunk that is an error, or that this client has no use for.
  private void rest() throws IOException {
    long left = header.length();
    if (ReplyHeader.isError(header.type())) {
      if (left < Integer.BYTES + Short.BYTES) {
        throw new ProtocolException(server + ": an error without a number");
      }
      in.require(Integer.BYTES + Short.BYTES, () -> {});
      error = in.bytes().getInt();
      error = error == 0 ? ErrorNumber.EINVAL : error;
      int text = Short.toUnsignedInt(in.bytes().getShort());
      left -= Integer.BYTES + Short.BYTES;
      if (text > left) {
        throw new ProtocolException(server + ": an error with half a text");
      }
      in.require(text, () -> {});
      ByteBuffer words = in.bytes().slice(in.bytes().position(), text);
      errorText = StandardCharsets.UTF_8.decode(words).toString();
      in.bytes().position(in.bytes().position() + text);
      left -= text;
    }
    in.skip(left, () -> {});
  }

  private void finish(int command, long offset) throws NbdErrorException {
    if (error != 0) {
      String text = errorText.isEmpty() ? ErrorNumber.reason(error) : errorText;
      throw new NbdErrorException(
          error, "%s: %s at %#x: %s".formatted(server, Command.name(command), offset, text));
    }
  }

  /// Says goodbye, where the server still listens.
  @Override
  public void close() throws IOException {
    try {
      out.clear();
      RequestHeader.encode(out, extended, Command.DISCONNECT, 0, ++cookie, 0, 0);
      wire.write(out.flip());
      wire.end();
    } catch (IOException _) {
      // It has gone before us.
    } finally {
      wire.close();
    }
  }

  /// Ends it without a word: what comes over it cannot be told apart any more.
  void drop() {
    try {
      wire.close();
    } catch (IOException _) {
      // Nothing is left to end.
    }
  }
}
