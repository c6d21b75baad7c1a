// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import io.varve.ffi.aio.Poller;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import org.jspecify.annotations.Nullable;

/// Overlaps the requests of one virtqueue or connection. A request that needs no waiting is served
/// in the caller's thread, and every other one by io_uring or a worker thread.
///
/// ```java
/// while (running) {
///   for (Request each : available()) {
///     queue.read(device, each.offset(), each.buffers(), each::reply);
///   }
///   queue.complete();
///   queue.await(-1, kick);
/// }
/// queue.close();
/// ```
///
/// Requests complete in any order. Their buffers belong to the queue until then. The caller bounds
/// the number in flight.
///
/// **Threads.** One thread starts requests. One thread, which may be the same, calls [#complete],
/// [#await], [#drain] and [#close]. Any thread calls [#wake].
public final class RequestQueue implements AutoCloseable {
  private static final int MAX_WORKERS = 64;

  /// Called exactly once for each request: before the call that starts it returns, or later by
  /// [#complete]. It must not throw.
  @FunctionalInterface
  public interface Completion {
    /// @param failure an `IOException` or a `RuntimeException`; null on success
    void done(@Nullable Exception failure);
  }

  /// Work that may block.
  @FunctionalInterface
  public interface Task {
    void run() throws IOException;
  }

  private record Finished(Completion completion, @Nullable Exception failure) {}

  private final IoWorkers workers = new IoWorkers(MAX_WORKERS);
  private final Queue<Finished> finished = new ConcurrentLinkedQueue<>();
  private final AtomicInteger inFlight = new AtomicInteger();
  private volatile @Nullable Poller poller;
  private volatile @Nullable Thread sleeper;
  private volatile boolean woken;

  /// Starts a [BlockDevice#read].
  public void read(BlockDevice device, long offset, ByteBuffer[] targets, Completion completion) {
    Attempt attempt;
    try {
      attempt = device.tryRead(offset, targets, new AsyncIo());
    } catch (IOException | RuntimeException e) {
      completion.done(e);
      return;
    }
    if (attempt == Attempt.DONE) {
      completion.done(null);
    } else {
      run(() -> device.read(offset, targets), completion);
    }
  }

  /// Starts a [BlockDevice#write].
  public void write(BlockDevice device, long offset, ByteBuffer[] sources, Completion completion) {
    Attempt attempt;
    try {
      attempt = device.tryWrite(offset, sources, new AsyncIo());
    } catch (IOException | RuntimeException e) {
      completion.done(e);
      return;
    }
    if (attempt == Attempt.DONE) {
      completion.done(null);
    } else {
      run(() -> device.write(offset, sources), completion);
    }
  }

  /// Starts a task on a worker thread: a flush, a discard or a write of zeros.
  public void run(Task task, Completion completion) {
    inFlight.incrementAndGet();
    workers.execute(() -> {
      finished.add(new Finished(completion, failureOf(task)));
      signal();
    });
  }

  private static @Nullable Exception failureOf(Task task) {
    try {
      task.run();
      return null;
    } catch (IOException | RuntimeException e) {
      return e;
    } catch (Error e) {
      return new IOException(e);
    }
  }

  /// The number of requests whose completion has not returned yet.
  public int inFlight() {
    return inFlight.get();
  }

  /// Submits the started requests to the kernel, and runs the completions of finished ones. Returns
  /// their number. Never waits, and makes no system call if there is nothing to do.
  public int complete() {
    int count = 0;
    for (Finished each = finished.poll(); each != null; each = finished.poll()) {
      try {
        each.completion.done(each.failure);
      } finally {
        inFlight.decrementAndGet();
      }
      count++;
    }
    return count;
  }

  /// Waits until [#complete] has work, a descriptor is readable or has failed, [#wake] is called or
  /// the time is up. It may also return early. The caller reads its own descriptors.
  ///
  /// @param timeoutNanos negative for no limit
  /// @param descriptors at most 16; negative ones are ignored
  /// @return bit `i` is set if `descriptors[i]` is ready
  public int await(long timeoutNanos, int... descriptors) throws IOException {
    if (poller == null && descriptors.length > 0) {
      poller = new Poller();
    }
    sleeper = Thread.currentThread();
    try {
      long limit = woken || !finished.isEmpty() ? 0 : timeoutNanos;
      Poller polling = poller;
      if (polling != null) {
        return polling.await(limit, -1, descriptors);
      }
      LockSupport.parkNanos(this, limit < 0 ? Long.MAX_VALUE : limit);
      return 0;
    } finally {
      sleeper = null;
      woken = false;
    }
  }

  /// Ends the current or the next [#await]. Change the state that its caller checks first.
  public void wake() {
    woken = true;
    signal();
  }

  private void signal() {
    Thread thread = sleeper;
    if (thread != null) {
      Poller polling = poller;
      if (polling != null) {
        polling.wake();
      } else {
        LockSupport.unpark(thread);
      }
    }
  }

  /// Completes all requests. Afterwards neither a worker nor the kernel uses their buffers.
  public void drain() {
    boolean interrupted = false;
    for (complete(); inFlight() > 0; complete()) {
      interrupted |= Thread.interrupted();
      try {
        await(-1);
      } catch (IOException _) {
        // The kernel has no memory for a poll. The buffers are still in use, so keep checking.
        LockSupport.parkNanos(1_000_000);
      }
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /// Drains the queue and releases its descriptors.
  @Override
  public void close() {
    drain();
    Poller polling = poller;
    if (polling != null) {
      polling.close();
    }
  }
}
