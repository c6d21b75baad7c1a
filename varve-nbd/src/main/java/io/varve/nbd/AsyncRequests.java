// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.image.device.RequestQueue;
import io.varve.nbd.RequestBuffers.Buffer;
import io.varve.nbd.protocol.RequestHeader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import java.util.function.ToIntFunction;
import org.jspecify.annotations.Nullable;

/// The requests of one connection that cannot be served without waiting. A [RequestQueue] overlaps
/// them, and a reply thread answers them, so the connection's thread keeps reading.
///
/// **Threads.** Only the connection's thread calls it. The reply thread starts on demand, and ends
/// when it has been idle for a while.
final class AsyncRequests implements AutoCloseable {
  private static final int MAX_PENDING = 256;
  private static final long IDLE_NANOS = 2_000_000_000L;

  /// Up to this length, copying data to send several replies at once is cheaper than a system call.
  private static final int MAX_COPIED = 16 << 10;

  /// @param at the disk offset of the data
  /// @param length the bytes of `buffer` to send; 0 for a reply without data
  private record Reply(long cookie, long offset, @Nullable Buffer buffer, long at, int length) {}

  private record Finished(Reply reply, @Nullable Exception failure) {}

  private final RequestQueue queue;
  private final ExportIo io;
  private final Wire wire;
  private final Supplier<Replies> newReplies;
  private final ToIntFunction<Exception> errors;
  private final Queue<Finished> finished = new ConcurrentLinkedQueue<>();
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition answered = lock.newCondition();

  // Guarded by the lock.
  private final RequestBuffers buffers;
  private int pending;
  private boolean replying;
  private boolean closing;

  /// Requests have started since the last [#submit].
  private boolean unsubmitted;

  /// Used by the reply thread.
  private @Nullable Replies replies;

  /// @param errors returns the protocol's number for a failure
  AsyncRequests(
      RequestQueue queue,
      ExportIo io,
      Wire wire,
      Supplier<Replies> newReplies,
      ToIntFunction<Exception> errors,
      MemoryBudget.Account memory) {
    this.queue = queue;
    this.io = io;
    this.wire = wire;
    this.newReplies = newReplies;
    this.errors = errors;
    this.buffers = new RequestBuffers(memory);
  }

  /// Returns a buffer for one request, after waiting for earlier ones if necessary. Null if the
  /// server has no memory for it.
  @Nullable Buffer buffer(int length) {
    lock.lock();
    try {
      Buffer buffer = buffers.take(length);
      for (; buffer == null && buffers.anyInUse(); buffer = buffers.take(length)) {
        awaitReplies();
      }
      return buffer;
    } finally {
      lock.unlock();
    }
  }

  /// Reads the rest of a request, from `at` on.
  void read(RequestHeader request, long at, int length, Buffer buffer) {
    queue.read(io, at, new ByteBuffer[] {buffer.data(length)}, admit(request, buffer, at, length));
  }

  void write(RequestHeader request, long at, int length, Buffer buffer) {
    queue.write(io, at, new ByteBuffer[] {buffer.data(length)}, admit(request, buffer, 0, 0));
  }

  /// Runs a request whose reply has no data.
  ///
  /// @param buffer released afterwards
  void run(RequestHeader request, @Nullable Buffer buffer, RequestQueue.Task task) {
    queue.run(task, admit(request, buffer, 0, 0));
  }

  private RequestQueue.Completion admit(
      RequestHeader request, @Nullable Buffer buffer, long at, int length) {
    Reply reply = new Reply(request.cookie(), request.offset(), buffer, at, length);
    lock.lock();
    try {
      while (pending == MAX_PENDING) {
        awaitReplies();
      }
      if (!replying) {
        String name = Thread.currentThread().getName() + "-replies";
        Thread.ofPlatform().daemon().name(name).start(this::replyLoop);
        replying = true;
      }
      pending++;
    } finally {
      lock.unlock();
    }
    // A worker wakes the reply thread itself.
    unsubmitted |= length > 0;
    Thread connection = Thread.currentThread();
    return failure -> {
      finished.add(new Finished(reply, failure));
      if (Thread.currentThread() == connection) {
        unsubmitted = true;
      }
    };
  }

  /// Lets the reply thread submit the new reads. Called before the connection's thread waits.
  void submit() {
    if (unsubmitted) {
      unsubmitted = false;
      queue.wake();
    }
  }

  @SuppressWarnings("WaitNotInLoop") // Its callers loop.
  private void awaitReplies() {
    submit();
    answered.awaitUninterruptibly();
  }

  /// Waits until all requests have been answered.
  void awaitIdle() {
    lock.lock();
    try {
      while (pending > 0) {
        awaitReplies();
      }
    } finally {
      lock.unlock();
    }
  }

  private void replyLoop() {
    List<Finished> batch = new ArrayList<>();
    long active = System.nanoTime();
    do {
      queue.complete();
      for (Finished each = finished.poll(); each != null; each = finished.poll()) {
        batch.add(each);
      }
      if (batch.isEmpty()) {
        await();
      } else {
        send(batch);
        release(batch);
        active = System.nanoTime();
      }
    } while (!retire(System.nanoTime() - active >= IDLE_NANOS));
  }

  private void await() {
    try {
      queue.await(IDLE_NANOS);
    } catch (IOException e) {
      abort(e);
      queue.drain();
    }
  }

  private void send(List<Finished> batch) {
    try {
      Replies out = replies != null ? replies : newReplies.get();
      replies = out;
      for (Finished each : batch) {
        encode(out, each.reply, each.failure);
      }
      out.send();
    } catch (IOException _) {
      // The connection is gone, which its own thread notices too.
    } catch (RuntimeException | OutOfMemoryError e) {
      abort(new IOException("cannot send a reply", e));
    }
  }

  /// Disconnects, because the client would wait for a reply for ever.
  private void abort(IOException cause) {
    try {
      wire.close();
    } catch (IOException e) {
      cause.addSuppressed(e);
    }
    int _ = errors.applyAsInt(cause);
  }

  private void encode(Replies out, Reply reply, @Nullable Exception failure) throws IOException {
    Buffer buffer = reply.buffer;
    int length = reply.length;
    if (failure != null) {
      out.error(reply.cookie, reply.offset, errors.applyAsInt(failure), "");
    } else if (buffer == null || length == 0) {
      out.done(reply.cookie, reply.offset);
    } else if (length <= MAX_COPIED && out.fit(length) == length) {
      out.data(length).put(buffer.data(length));
      out.dataDone(reply.cookie, reply.offset, reply.at, length, true);
    } else {
      ByteBuffer whole = buffer.withHeader(out.beforeData(), length);
      out.sendData(whole, reply.cookie, reply.offset, reply.at, length);
    }
  }

  private void release(List<Finished> batch) {
    lock.lock();
    try {
      for (Finished each : batch) {
        if (each.reply.buffer != null) {
          buffers.put(each.reply.buffer);
        }
      }
      pending -= batch.size();
      batch.clear();
      answered.signal();
    } finally {
      lock.unlock();
    }
  }

  /// True if the reply thread is to end.
  private boolean retire(boolean idle) {
    lock.lock();
    try {
      if (pending > 0 || !(idle || closing)) {
        return false;
      }
      buffers.freeIdle();
      replying = false;
      answered.signal();
      return true;
    } finally {
      lock.unlock();
    }
  }

  /// Answers all requests, and closes the queue.
  @Override
  public void close() {
    lock.lock();
    try {
      closing = true;
      queue.wake();
      while (replying) {
        awaitReplies();
      }
    } finally {
      lock.unlock();
    }
    queue.close();
  }
}
