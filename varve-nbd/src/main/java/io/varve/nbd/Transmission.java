// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.image.device.RequestQueue;
import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.RequestHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;

/// Serves the requests of one client, in the thread of its connection.
///
/// It takes what has arrived, serves all of it, and sends the replies at once when it has to wait
/// for more: three calls of the system for a request that comes alone, and fewer for each of many.
/// A request that would block goes to [AsyncRequests], so that those behind it need not wait.
final class Transmission {
  /// Data of a write that comes in parts are cut where clusters begin.
  private static final int PART_ALIGNMENT = 64 << 10;

  /// A client that sends more than this for one request is not served any more.
  private static final long MOST_SKIPPED = 1L << 32;

  /// The buffer in which the reply thread collects short replies.
  private static final int LATE_REPLY_BYTES = 128 << 10;

  /// Not an error number: the request has to wait for the device.
  private static final int WOULD_BLOCK = -1;

  private final Session session;
  private final Export export;
  private final Input in;
  private final Replies replies;
  private final RequestQueue queue = new RequestQueue();
  private final ExportIo io;
  private final AsyncRequests async;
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
      ServerOptions options,
      MemoryBudget.Account memory) {
    this.session = session;
    this.export = session.export();
    this.in = in;
    this.replies = new Replies(wire, session, options.bufferBytes(), memory);
    this.io = new ExportIo(export, gate);
    this.options = options;
    this.blockMask = export.blockSizes().minimum() - 1;
    Supplier<Replies> late = () -> new Replies(wire, session, LATE_REPLY_BYTES, memory);
    this.async = new AsyncRequests(queue, io, wire, late, this::errorOf, memory);
    this.status = new StatusReplies(session, replies);
    this.resizes = new ResizeReplies(export, replies, gate, this::errorOf);
  }

  /// Requests that have been answered.
  long answered() {
    return answered;
  }

  /// Serves until the client leaves.
  void run() throws IOException {
    boolean extended = session.extended();
    int length = RequestHeader.length(extended);
    try (async) {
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
    }
  }

  private void answerAndRest() throws IOException {
    answer();
    rest.beforeWaiting(served);
  }

  private void answer() throws IOException {
    async.submit();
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
      case Command.FLUSH -> async.run(header, null, export::flush);
      case Command.TRIM, Command.WRITE_ZEROES -> async.run(header, null, durable(rangeChange()));
      default -> cache(header.offset(), header.length());
    }
  }

  private void cache(long offset, long length) {
    async.run(header, null, () -> export.cache(offset, length));
  }

  private RequestQueue.Task rangeChange() {
    long offset = header.offset();
    long length = header.length();
    boolean trim = header.command() == Command.TRIM;
    boolean punch = !header.has(Command.NO_HOLE);
    boolean fast = header.has(Command.FAST_ZERO);
    return () ->
        io.gated(() -> {
          if (length > 0 && trim) {
            export.trim(offset, length);
          } else if (length > 0 && !export.zero(offset, length, punch, fast)) {
            throw new NbdErrorException(ErrorNumber.ENOTSUP, "zeroing would be slow");
          }
        });
  }

  /// Adds a flush if the request has the FUA flag.
  private RequestQueue.Task durable(RequestQueue.Task change) {
    if (!header.has(Command.FUA)) {
      return change;
    }
    return () -> {
      change.run();
      export.flush();
    };
  }

  /// The protocol's number for a failure. Unexpected ones are also logged.
  private int errorOf(Exception failure) {
    int number = Failures.numberOf(failure);
    if (number == ErrorNumber.EIO) {
      options.notices().accept("a request failed: " + failure);
    }
    return number;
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
      int error = readPart(at, part, false);
      if (error == WOULD_BLOCK) {
        if (readAsync(at, left)) {
          return;
        }
        error = readPart(at, part, true);
      }
      if (error != 0) {
        fail(error);
        return;
      }
      replies.dataDone(header.cookie(), header.offset(), at, part, part == left);
      at += part;
      left -= part;
    }
  }

  /// Starts the rest of a read. Returns false if the server has no memory for it.
  private boolean readAsync(long at, int length) throws IOException {
    if (at != header.offset()) {
      // The last chunk of a reply must not overtake the earlier ones.
      replies.send();
    }
    RequestBuffers.Buffer buffer = async.buffer(length);
    if (buffer != null) {
      async.read(header, at, length, buffer);
    }
    return buffer != null;
  }

  /// Reads into the reply buffer, which is unchanged unless the result is 0.
  private int readPart(long at, int length, boolean wait) throws IOException {
    int error = read(at, replies.data(length), wait);
    if (error != 0) {
      replies.dataFailed(length);
    }
    return error;
  }

  /// Returns 0, an error number or [#WOULD_BLOCK].
  private int read(long at, ByteBuffer data, boolean wait) {
    try {
      if (wait) {
        io.read(at, data);
        return 0;
      }
      return queue.readInline(io, at, data) ? 0 : WOULD_BLOCK;
    } catch (IOException | RuntimeException e) {
      return errorOf(e);
    }
  }

  /// Sends a read as one reply through a buffer that is too small for it.
  private void stream(int part) throws IOException {
    // No other reply may come between the parts.
    async.awaitIdle();
    int total = (int) header.length();
    int error = readPart(header.offset(), part, true);
    if (error != 0) {
      fail(error);
      return;
    }
    replies.firstPartDone(header.cookie(), header.offset(), part, total);
    for (int done = part; done < total; done += part) {
      int length = Math.min(part, total - done);
      ByteBuffer data = replies.nextPart(length);
      if (error == 0) {
        error = read(header.offset() + done, data, true);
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
        failed = writePart(at, bytes.slice(bytes.position(), part), false);
      }
      if (failed == WOULD_BLOCK) {
        if (writeAsync(at, left)) {
          return;
        }
        failed = writePart(at, bytes.slice(bytes.position(), part), true);
      }
      bytes.position(next);
      at += part;
      left -= part;
    }
    if (failed != 0) {
      fail(failed);
    } else if (header.has(Command.FUA)) {
      async.run(header, null, export::flush);
    } else {
      replies.done(header.cookie(), header.offset());
    }
  }

  /// Receives the rest of a write and starts it. Returns false if the server has no memory for it.
  private boolean writeAsync(long at, int length) throws IOException {
    RequestBuffers.Buffer buffer = async.buffer(length);
    if (buffer == null) {
      return false;
    }
    ByteBuffer data = buffer.data(length);
    while (data.hasRemaining()) {
      in.require(1, this::answer);
      ByteBuffer bytes = in.bytes();
      int count = Math.min(data.remaining(), bytes.remaining());
      data.put(bytes.slice(bytes.position(), count));
      bytes.position(bytes.position() + count);
    }
    if (header.has(Command.FUA)) {
      async.run(header, buffer, durable(() -> io.write(at, data.flip())));
    } else {
      async.write(header, at, length, buffer);
    }
    return true;
  }

  /// Returns 0, an error number or [#WOULD_BLOCK].
  private int writePart(long at, ByteBuffer data, boolean wait) {
    try {
      if (wait) {
        io.write(at, data);
        return 0;
      }
      return queue.writeInline(io, at, data) ? 0 : WOULD_BLOCK;
    } catch (IOException | RuntimeException e) {
      return errorOf(e);
    }
  }
}
