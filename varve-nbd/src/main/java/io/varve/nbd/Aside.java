// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.Command;
import io.varve.nbd.protocol.ErrorNumber;
import io.varve.nbd.protocol.RequestHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;

/// Does for a connection what may take long, while its thread goes on with other requests. Each
/// task answers the client itself.
final class Aside {
  /// So much at a time; the connection's own thread does what goes beyond.
  private static final int MOST = 32;

  /// Shorter ranges are zeroed and trimmed in the connection's own thread.
  private static final long LONG_RANGE = 16 << 20;

  /// A flush that lately took less is not worth another thread.
  private static final long SHORT_NANOS = 50_000;

  private final Export export;
  private final Replies replies;
  private final Executor workers;
  private final Consumer<String> notices;
  private final MemoryBudget.Account memory;
  private final Semaphore places = new Semaphore(MOST);
  private volatile long flushNanos;

  /// Buffers of reads that have ended, for those to come.
  private final ConcurrentLinkedQueue<ByteBuffer> buffers = new ConcurrentLinkedQueue<>();

  private final SlowReads slow = new SlowReads();

  Aside(
      Export export,
      Replies replies,
      Executor workers,
      Consumer<String> notices,
      MemoryBudget.Account memory) {
    this.memory = memory;
    this.export = export;
    this.replies = replies;
    this.workers = workers;
    this.notices = notices;
  }

  private interface Task {
    /// Returns the error, 0 for none.
    int run() throws IOException;
  }

  /// Flushes, and answers the request after that.
  void flush(long cookie, long offset) throws IOException {
    start(cookie, offset, flushNanos < SHORT_NANOS, this::flushNow);
  }

  private int flushNow() throws IOException {
    long start = System.nanoTime();
    export.flush();
    flushNanos = System.nanoTime() - start;
    return 0;
  }

  /// True if a read is better done beside others: the disk has lately taken its time for them.
  ///
  /// @param more other requests have arrived
  boolean wantsRead(int length, boolean more) {
    return length <= SlowReads.LONGEST
        && slow.lately()
        && (more || places.availablePermits() < MOST);
  }

  /// Hears how long a read has taken in the connection's own thread.
  void sawRead(int length, long nanos) {
    slow.saw(length, nanos);
  }

  /// Reads, and answers the request after that. Returns false if too many requests are running, or
  /// if the budget has no buffer for it.
  boolean read(RequestHeader request, Gates.Gate gate) {
    if (!places.tryAcquire()) {
      return false;
    }
    ByteBuffer free = buffers.poll();
    ByteBuffer own =
        free != null ? free : memory.tryAllocateSpare(replies.beforeData() + SlowReads.LONGEST);
    if (own == null) {
      places.release();
      return false;
    }
    long cookie = request.cookie();
    long offset = request.offset();
    int length = (int) request.length();
    inWorker(() -> readNow(own, cookie, offset, length, gate));
    return true;
  }

  private void readNow(ByteBuffer own, long cookie, long offset, int length, Gates.Gate gate) {
    int before = replies.beforeData();
    own.clear().position(before).limit(before + length);
    int error = 0;
    long start = System.nanoTime();
    long pass = gate.enter();
    try {
      export.read(offset, own);
    } catch (IOException | RuntimeException e) {
      error = numberOf(e);
    } finally {
      gate.leave(pass);
    }
    slow.saw(length, System.nanoTime() - start);
    if (error != 0) {
      answer(cookie, offset, error);
    } else {
      answerWith(own, cookie, offset, length);
    }
    buffers.add(own);
  }

  private void answerWith(ByteBuffer own, long cookie, long offset, int length) {
    try {
      replies.sendData(own, cookie, offset, length);
    } catch (IOException _) {
      // The connection is gone, which its own thread notices too.
    }
  }

  /// Reads a range ahead, and answers the request after that.
  void cache(long cookie, long offset, long length) throws IOException {
    start(
        cookie,
        offset,
        false,
        () -> {
          export.cache(offset, length);
          return 0;
        });
  }

  /// Zeroes or trims a range, and answers the request after that.
  void run(RequestHeader request, Gates.Gate gate) throws IOException {
    long offset = request.offset();
    long length = request.length();
    boolean trim = request.command() == Command.TRIM;
    boolean punch = !request.has(Command.NO_HOLE);
    boolean fast = request.has(Command.FAST_ZERO);
    boolean durable = request.has(Command.FUA);
    Task task =
        () -> {
          long pass = gate.enter();
          try {
            if (length > 0 && trim) {
              export.trim(offset, length);
            } else if (length > 0 && !export.zero(offset, length, punch, fast)) {
              return ErrorNumber.ENOTSUP;
            }
          } finally {
            gate.leave(pass);
          }
          return durable ? flushNow() : 0;
        };
    start(request.cookie(), offset, length < LONG_RANGE && !durable, task);
  }

  private void start(long cookie, long offset, boolean soon, Task task) throws IOException {
    if (soon || !places.tryAcquire()) {
      int error = errorOf(task);
      if (error == 0) {
        replies.done(cookie, offset);
      } else {
        replies.error(cookie, offset, error, "");
      }
      return;
    }
    inWorker(() -> answer(cookie, offset, errorOf(task)));
  }

  /// Runs what has a place, and gives the place back.
  private void inWorker(Runnable task) {
    boolean started = false;
    try {
      workers.execute(() -> {
        try {
          task.run();
        } finally {
          places.release();
        }
      });
      started = true;
    } finally {
      if (!started) {
        places.release();
      }
    }
  }

  private void answer(long cookie, long offset, int error) {
    try {
      if (error == 0) {
        replies.sendDone(cookie, offset);
      } else {
        replies.sendError(cookie, offset, error, "");
      }
    } catch (IOException _) {
      // The connection is gone, which its own thread notices too.
    }
  }

  private int errorOf(Task task) {
    try {
      return task.run();
    } catch (IOException | RuntimeException e) {
      return numberOf(e);
    }
  }

  /// The number for a failure of the disk. What nobody expects is told to people too.
  int numberOf(Exception failure) {
    int number = Failures.numberOf(failure);
    if (number == ErrorNumber.EIO) {
      notices.accept("a request failed: " + failure);
    }
    return number;
  }

  /// Waits until all running tasks have sent their replies.
  void awaitIdle() {
    places.acquireUninterruptibly(MOST);
    places.release(MOST);
  }
}
