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

  private static final int CHANGE_FLAGS = Command.FUA | Command.PAYLOAD;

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
      ServerOptions options) {
    this.session = session;
    this.export = session.export();
    this.in = in;
    this.replies = new Replies(wire, session, options.bufferBytes());
    this.gate = gate;
    this.options = options;
    this.blockMask = export.blockSizes().minimum() - 1;
    this.aside = new Aside(export, replies, workers, options.notices());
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
          throw new ProtocolException("a request does not begin as one");
        }
        if (header.command() == Command.DISCONNECT) {
          return;
        }
        serve();
        served++;
      }
    } finally {
      aside.finish();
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
      throw new ProtocolException("a request with %d bytes of data".formatted(payload));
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
          case Command.WRITE -> CHANGE_FLAGS;
          case Command.TRIM -> Command.FUA;
          case Command.WRITE_ZEROES -> Command.FUA | Command.NO_HOLE | Command.FAST_ZERO;
          case Command.FLUSH, Command.CACHE -> 0;
          default -> -1;
        };
    if (known < 0 || (header.flags() & ~known) != 0) {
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
    int most = parts ? replies.mostData() : left;
    long at = header.offset();
    while (left > 0) {
      int part = Math.min(left, most);
      if (!readPart(at, part, part == left)) {
        return;
      }
      at += part;
      left -= part;
    }
  }

  /// False if it failed, which the client has been told.
  private boolean readPart(long at, int length, boolean last) throws IOException {
    ByteBuffer data;
    try {
      data = replies.data(length);
    } catch (OutOfMemoryError _) {
      fail(ErrorNumber.ENOMEM);
      return false;
    }
    long pass = gate.enter();
    long start = System.nanoTime();
    try {
      export.read(at, data);
      aside.sawRead(length, System.nanoTime() - start);
    } catch (IOException | RuntimeException e) {
      replies.dataFailed(length);
      fail(aside.numberOf(e));
      return false;
    } finally {
      gate.leave(pass);
    }
    replies.dataDone(header.cookie(), header.offset(), at, length, last);
    return true;
  }

  private void write() throws IOException {
    long at = header.offset();
    int left = (int) header.length();
    int failed = 0;
    while (left > 0) {
      int part = left;
      if (left > in.most()) {
        part = in.most() - (int) ((at + in.most()) % PART_ALIGNMENT);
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
