// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.RequestHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.LockSupport;

/// Serves the requests of one client, in the thread of its connection.
///
/// It takes what has arrived, serves all of it, and sends the replies at once when it has to wait
/// for more: three calls of the system for a request that comes alone, and fewer for each of many.
/// What may take long is done aside, so that requests behind it need not wait: flushes, zeros and
/// trims of long ranges, and reads while the disk is slow to answer them.
final class Transmission {
  /// Data of a write that comes in parts are cut where clusters begin.
  private static final int PART_ALIGNMENT = 64 << 10;

  /// A client that sends more than this for one request is not served any more.
  private static final long MOST_SKIPPED = 1L << 32;

  private final Session session;
  private final Export export;
  private final Input in;
  private final Replies replies;
  private final Gates.Gate gate;
  private final Aside aside;
  private final StatusReplies status;
  private final ResizeReplies resizes;
  private final ServerOptions options;
  private final int blockMask;
  private final RequestHeader header = new RequestHeader();

  private final Rest rest = new Rest(() -> LockSupport.parkNanos(1), System::nanoTime);
  private long served;
  private volatile long answered;

  Transmission(
      Session session,
      Input in,
      Wire wire,
      Gates.Gate gate,
      Executor workers,
      ServerOptions options,
      MemoryBudget.Account memory) {
    this.session = session;
    this.export = session.export();
    this.in = in;
    this.replies = new Replies(wire, session, options.bufferBytes(), memory);
    this.gate = gate;
    this.options = options;
    this.blockMask = export.blockSizes().minimum() - 1;
    this.aside = new Aside(export, replies, workers, options.notices(), memory);
    this.status = new StatusReplies(session, replies);
    this.resizes = new ResizeReplies(export, replies, gate, aside::numberOf);
  }

  /// Requests that have been answered.
  long answered() {
    return answered;
  }

  /// Serves until the client leaves.
  void run() throws IOException {
    boolean extended = session.extended();
    int length = RequestHeader.length(extended);
    try {
      while (in.need(length, this::answerAndRest)) {
        if (!header.decode(in.bytes(), extended)) {
          throw new ProtocolException("invalid request magic");
        }
        if (header.command() == Command.DISCONNECT) {
          return;
        }
        serve();
        served++;
      }
    } finally {
      aside.awaitIdle();
    }
  }

  private void answerAndRest() throws IOException {
    answer();
    rest.beforeWaiting(served);
  }

  private void answer() throws IOException {
    replies.send();
    answered = served;
  }

  private void serve() throws IOException {
    long payload = header.payload(session.extended());
    if (payload < 0 || payload > MOST_SKIPPED) {
      throw new ProtocolException("invalid request payload of %d bytes".formatted(payload));
    }
    if (header.command() == Command.BLOCK_STATUS) {
      status.serve(header, in, this::answer);
      return;
    }
    if (header.command() == Command.RESIZE) {
      in.skip(payload, this::answer);
      resizes.serve(header);
      return;
    }
    int refused = refusal();
    if (refused != 0) {
      in.skip(payload, this::answer);
      fail(refused);
      return;
    }
    switch (header.command()) {
      case Command.READ -> read();
      case Command.WRITE -> write();
      case Command.FLUSH -> aside.flush(header.cookie(), header.offset());
      case Command.TRIM, Command.WRITE_ZEROES -> aside.run(header, gate);
      default -> aside.cache(header.cookie(), header.offset(), header.length());
    }
  }

  private void fail(int number) throws IOException {
    replies.error(header.cookie(), header.offset(), number, "");
  }

  /// The error that a request deserves before anything is done for it, 0 for none.
  private int refusal() throws IOException {
    int known =
        switch (header.command()) {
          case Command.READ -> session.structured() ? Command.DONT_FRAGMENT : 0;
          case Command.WRITE -> Command.PAYLOAD;
          case Command.WRITE_ZEROES -> Command.NO_HOLE | Command.FAST_ZERO;
          case Command.TRIM, Command.FLUSH, Command.CACHE -> 0;
          default -> -1;
        };
    // The specification requires that FUA is accepted on every command.
    if (known < 0 || (header.flags() & ~(known | Command.FUA)) != 0) {
      return ErrorNumber.EINVAL;
    }
    if (header.command() == Command.FLUSH) {
      return 0;
    }
    boolean change = header.command() != Command.READ && header.command() != Command.CACHE;
    if (change && export.readOnly()) {
      return ErrorNumber.EPERM;
    }
    if (!Ranges.inside(header.offset(), header.length(), export.size())) {
      return change && header.command() != Command.TRIM ? ErrorNumber.ENOSPC : ErrorNumber.EINVAL;
    }
    if (((header.offset() | header.length()) & blockMask) != 0) {
      return ErrorNumber.EINVAL;
    }
    boolean data = header.command() == Command.READ || header.command() == Command.WRITE;
    if (data && header.length() > options.requestBytes()) {
      return header.has(Command.DONT_FRAGMENT) ? ErrorNumber.EOVERFLOW : ErrorNumber.EINVAL;
    }
    return 0;
  }

  private void read() throws IOException {
    int left = (int) header.length();
    if (left == 0) {
      replies.noData(header.cookie(), header.offset());
      return;
    }
    if (aside.wantsRead(left, in.bytes().hasRemaining()) && aside.read(header, gate)) {
      return;
    }
    boolean parts = session.structured() && !header.has(Command.DONT_FRAGMENT);
    long at = header.offset();
    while (left > 0) {
      int part = replies.fit(parts ? Math.min(left, replies.mostData()) : left);
      if (part < left) {
        part = Math.max(part & ~blockMask, blockMask + 1);
      }
      if (part < left && !parts) {
        stream(part);
        return;
      }
      if (!readPart(at, part)) {
        return;
      }
      replies.dataDone(header.cookie(), header.offset(), at, part, part == left);
      at += part;
      left -= part;
    }
  }

  /// Reads into the reply buffer. Returns false after sending an error.
  private boolean readPart(long at, int length) throws IOException {
    int error = read(at, replies.data(length));
    if (error != 0) {
      replies.dataFailed(length);
      fail(error);
    }
    return error == 0;
  }

  /// Returns the error, 0 for none.
  private int read(long at, ByteBuffer data) {
    int length = data.remaining();
    long pass = gate.enter();
    long start = System.nanoTime();
    try {
      export.read(at, data);
      aside.sawRead(length, System.nanoTime() - start);
      return 0;
    } catch (IOException | RuntimeException e) {
      return aside.numberOf(e);
    } finally {
      gate.leave(pass);
    }
  }

  /// Sends a read as one reply through a buffer that is too small for it.
  private void stream(int part) throws IOException {
    // No other reply may come between the parts.
    aside.awaitIdle();
    int total = (int) header.length();
    if (!readPart(header.offset(), part)) {
      return;
    }
    replies.firstPartDone(header.cookie(), header.offset(), part, total);
    int error = 0;
    for (int done = part; done < total; done += part) {
      int length = Math.min(part, total - done);
      ByteBuffer data = replies.nextPart(length);
      if (error == 0) {
        error = read(header.offset() + done, data);
      }
      if (error != 0 && !session.structured()) {
        // The header has reported success. The specification requires a disconnect.
        throw new IOException(
            "a read failed after its reply had begun: " + ErrorNumber.reason(error));
      }
      if (error != 0) {
        data.clear().put(new byte[length]);
      }
      replies.partDone(length);
    }
    if (error != 0) {
      fail(error);
    } else if (session.structured()) {
      replies.noData(header.cookie(), header.offset());
    }
    replies.send();
  }

  private void write() throws IOException {
    long at = header.offset();
    int left = (int) header.length();
    int failed = 0;
    while (left > 0) {
      int part = in.fit(left);
      if (part < left) {
        int size = Math.max(part, 2 * (blockMask + 1));
        int alignment = Math.min(PART_ALIGNMENT, Integer.highestOneBit(size / 2));
        part = Math.min(left, size - (int) ((at + size) % alignment));
      }
      in.require(part, this::answer);
      ByteBuffer bytes = in.bytes();
      int next = bytes.position() + part;
      if (failed == 0) {
        failed = writePart(at, bytes, next);
      }
      bytes.position(next);
      at += part;
      left -= part;
    }
    if (failed != 0) {
      fail(failed);
    } else if (header.has(Command.FUA)) {
      aside.flush(header.cookie(), header.offset());
    } else {
      replies.done(header.cookie(), header.offset());
    }
  }

  /// Writes the bytes that end at a place of the buffer. Returns the error, 0 for none.
  private int writePart(long at, ByteBuffer bytes, int end) {
    int arrived = bytes.limit();
    long pass = gate.enter();
    try {
      export.write(at, bytes.limit(end));
      return 0;
    } catch (IOException | RuntimeException e) {
      return aside.numberOf(e);
    } finally {
      gate.leave(pass);
      bytes.limit(arrived);
    }
  }
}
