// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.ReplyHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/// Gathers the replies to what a client has sent, and sends them at once. One thread uses it.
final class Replies {
  private static final int FIRST_BYTES = 16 << 10;
  private static final int LONGEST_TEXT = 1024;
  private static final int ERROR_BYTES = Integer.BYTES + Short.BYTES;

  private final Wire wire;
  private final boolean structured;
  private final boolean extended;
  private final int most;
  private final MemoryBudget.Account memory;
  private ByteBuffer out;

  /// Where the chunk of block status begins that is being made, and what it has.
  private int chunk;

  private int stretches;

  /// @param most bytes that are kept in memory between two replies
  Replies(Wire wire, Session session, int most, MemoryBudget.Account memory) {
    this.memory = memory;
    this.wire = wire;
    this.structured = session.structured();
    this.extended = session.extended();
    this.most = most;
    this.out = memory.allocate(Math.min(most, FIRST_BYTES), 0);
  }

  /// Bytes of a chunk's header.
  private int header() {
    return extended ? ReplyHeader.EXTENDED_LENGTH : ReplyHeader.STRUCTURED_LENGTH;
  }

  void send() throws IOException {
    if (out.position() > 0) {
      wire.write(out.flip());
      out.clear();
    }
    if (out.capacity() > most) {
      out = memory.allocate(FIRST_BYTES, out.capacity());
    }
  }

  /// Makes room for a reply, even beyond the budget. Reads ask [#fit] first.
  private void room(int bytes) throws IOException {
    if (bytes > out.remaining() && !tryRoom(bytes)) {
      out = memory.allocate(bytes, out.capacity());
    }
  }

  /// Makes room by growing the buffer or by sending it. If that fails, the buffer is empty.
  private boolean tryRoom(int bytes) throws IOException {
    if (out.position() + bytes <= most && tryGrow(out.position() + bytes)) {
      return true;
    }
    send();
    return bytes <= out.remaining() || tryGrow(bytes);
  }

  private boolean tryGrow(int bytes) {
    ByteBuffer larger =
        memory.tryAllocate(Math.max(bytes, Math.min(most, 2 * out.capacity())), out.capacity());
    if (larger != null) {
      out = larger.put(out.flip());
    }
    return larger != null;
  }

  /// Makes room for the data of a read as far as the budget allows. Returns how many bytes fit.
  int fit(int length) throws IOException {
    int before = beforeData();
    if (before + length <= out.remaining() || tryRoom(before + length)) {
      return length;
    }
    if (2 * out.capacity() <= MemoryBudget.MEDIUM) {
      tryGrow(Math.min(most, MemoryBudget.MEDIUM));
    }
    return Math.min(length, out.capacity() - before);
  }

  /// Says that a request without data in its reply has succeeded.
  void done(long cookie, long offset) throws IOException {
    room(ReplyHeader.EXTENDED_LENGTH);
    if (extended) {
      ReplyHeader.encodeChunk(out, true, ReplyHeader.DONE, ReplyHeader.NONE, cookie, offset, 0);
    } else {
      ReplyHeader.encodeSimple(out, 0, cookie);
    }
  }

  void error(long cookie, long offset, int number, String text) throws IOException {
    room(header() + ERROR_BYTES + LONGEST_TEXT);
    if (!structured) {
      ReplyHeader.encodeSimple(out, number, cookie);
      return;
    }
    String words = text.isEmpty() ? ErrorNumber.reason(number) : text;
    byte[] bytes = words.getBytes(StandardCharsets.UTF_8);
    int length = Math.min(bytes.length, LONGEST_TEXT);
    while (length < bytes.length && (bytes[length] & 0xc0) == 0x80) {
      length--;
    }
    ReplyHeader.encodeChunk(
        out, extended, ReplyHeader.DONE, ReplyHeader.ERROR, cookie, offset, ERROR_BYTES + length);
    out.putInt(number).putShort((short) length).put(bytes, 0, length);
  }

  /// Bytes of data that fit into one reply without more memory than a connection keeps.
  int mostData() {
    return most - ReplyHeader.EXTENDED_LENGTH - Long.BYTES;
  }

  /// Room for the data of a read. The caller fills it, and then calls [#dataDone] or [#dataFailed].
  ByteBuffer data(int length) throws IOException {
    int before = beforeData();
    room(before + length);
    int start = out.position() + before;
    return out.limit(start + length).position(start);
  }

  /// Puts the header before the data that the caller has filled in.
  ///
  /// @param offset of the request
  /// @param at offset of these data
  /// @param last no more data follow
  void dataDone(long cookie, long offset, long at, int length, boolean last) {
    int end = out.limit();
    out.limit(out.capacity()).position(end - length - beforeData());
    putBeforeData(out, cookie, offset, at, length, last);
    out.position(end);
  }

  /// Like [#dataDone], for the first part of a reply whose other data follow without headers.
  ///
  /// @param total bytes of data in the whole reply
  void firstPartDone(long cookie, long offset, int length, int total) {
    int end = out.limit();
    out.limit(out.capacity()).position(end - length - beforeData());
    putBeforeData(out, cookie, offset, offset, total, false);
    out.position(end);
  }

  /// Sends what is buffered, and returns the buffer for a further part of that reply. The caller
  /// fills it, and then calls [#partDone].
  ByteBuffer nextPart(int length) throws IOException {
    wire.write(out.flip());
    return out.clear().limit(length);
  }

  void partDone(int length) {
    out.clear().position(length);
  }

  /// Bytes of a reply before its data.
  int beforeData() {
    return structured ? header() + Long.BYTES : ReplyHeader.SIMPLE_LENGTH;
  }

  private void putBeforeData(
      ByteBuffer dst, long cookie, long offset, long at, int length, boolean last) {
    if (structured) {
      int flags = last ? ReplyHeader.DONE : 0;
      ReplyHeader.encodeChunk(
          dst, extended, flags, ReplyHeader.DATA, cookie, offset, Long.BYTES + length);
      dst.putLong(at);
    } else {
      ReplyHeader.encodeSimple(dst, 0, cookie);
    }
  }

  /// Sends the last data of a read from another buffer, ahead of the buffered replies.
  ///
  /// @param whole [#beforeData()] bytes of room, followed by the data
  void sendData(ByteBuffer whole, long cookie, long offset, long at, int length)
      throws IOException {
    putBeforeData(whole, cookie, offset, at, length, true);
    wire.write(whole.position(0));
  }

  /// Forgets the room that [#data] made for so many bytes.
  void dataFailed(int length) {
    int end = out.limit();
    out.limit(out.capacity()).position(end - length - beforeData());
  }

  /// Says that a read of no bytes has succeeded.
  void noData(long cookie, long offset) throws IOException {
    if (structured) {
      room(header());
      ReplyHeader.encodeChunk(out, extended, ReplyHeader.DONE, ReplyHeader.NONE, cookie, offset, 0);
    } else {
      done(cookie, offset);
    }
  }

  /// Begins a chunk of block status. The caller adds stretches, and then calls [#statusDone] or
  /// [#statusFailed].
  void status(int context, int mostStretches) throws IOException {
    room(header() + 2 * Integer.BYTES + mostStretches * 2 * Long.BYTES);
    chunk = out.position();
    stretches = 0;
    out.position(chunk + header());
    out.putInt(context);
    if (extended) {
      out.putInt(0);
    }
  }

  void stretch(long length, long flags) {
    if (extended) {
      out.putLong(length).putLong(flags);
    } else {
      out.putInt((int) length).putInt((int) flags);
    }
    stretches++;
  }

  /// Puts the header before the stretches of a chunk.
  ///
  /// @param last no other context follows
  void statusDone(long cookie, long offset, boolean last) {
    int end = out.position();
    out.position(chunk);
    int length = end - chunk - header();
    int type = extended ? ReplyHeader.STATUS_EXTENDED : ReplyHeader.STATUS;
    ReplyHeader.encodeChunk(
        out, extended, last ? ReplyHeader.DONE : 0, type, cookie, offset, length);
    out.position(end);
    if (extended) {
      out.putInt(chunk + header() + Integer.BYTES, stretches);
    }
  }

  /// Forgets the chunk that [#status] began.
  void statusFailed() {
    out.position(chunk);
  }
}
