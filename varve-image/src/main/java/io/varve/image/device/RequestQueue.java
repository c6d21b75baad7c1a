// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import io.varve.ffi.IoVector;
import io.varve.ffi.aio.IoRing;
import io.varve.ffi.aio.Poller;
import io.varve.image.threads.IoWorkers;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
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
/// [#await], [#drain] and [#close]; if it is another, the first calls [#wake] after each batch.
public final class RequestQueue implements AutoCloseable {
  private static final int MAX_WORKERS = 64;
  private static final int RING_ENTRIES = 256;

  /// More than a write to the page cache takes, even if it allocates a cluster.
  private static final long WRITE_STALL_NANOS = 500_000;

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
  private final IoWorkers copier = new IoWorkers(1);
  private final Queue<Finished> finished = new ConcurrentLinkedQueue<>();
  private final AtomicInteger inFlight = new AtomicInteger();
  private final Queue<RingRead> started = new ConcurrentLinkedQueue<>();
  private final StallDetector writeStalls = new StallDetector(WRITE_STALL_NANOS);
  private @Nullable IoRing ring;
  private volatile @Nullable RingWriter writer;
  private volatile boolean ringFailed;
  private volatile @Nullable Poller poller;
  private final AtomicReference<@Nullable Thread> sleeper = new AtomicReference<>();
  private volatile boolean woken;

  /// Starts a [BlockIo#read].
  public void read(BlockIo device, long offset, ByteBuffer[] targets, Completion completion) {
    AsyncIo async = ringFailed ? AsyncIo.NONE : new AsyncIo(AsyncIo.Use.QUEUE);
    Attempt attempt;
    try {
      attempt = device.tryRead(offset, targets, async);
    } catch (IOException | RuntimeException e) {
      completion.done(e);
      return;
    }
    if (attempt == Attempt.DONE) {
      completion.done(null);
      return;
    }
    Task blocking = () -> device.read(offset, targets);
    AsyncIo.Read rest = async.read();
    if (rest == null) {
      run(blocking, completion);
    } else {
      inFlight.incrementAndGet();
      started.add(new RingRead(async, rest, blocking, completion));
    }
  }

  /// Like [#read], but a second thread copies cached data, while the caller serves other requests.
  public void readOnSecondThread(
      BlockIo device, long offset, ByteBuffer[] targets, Completion completion) {
    inFlight.incrementAndGet();
    copier.execute(() -> {
      Exception failure =
          failureOf(() -> {
            if (readInline(device, offset, targets)) {
              finish(completion, null);
            } else {
              onWorker(() -> device.read(offset, targets), completion);
            }
          });
      if (failure != null) {
        finish(completion, failure);
      }
    });
  }

  /// Starts a [BlockIo#write].
  public void write(BlockIo device, long offset, ByteBuffer[] sources, Completion completion) {
    AsyncIo async = new AsyncIo(AsyncIo.Use.QUEUE);
    boolean done;
    try {
      done = tryWrite(device, offset, sources, async);
    } catch (IOException | RuntimeException e) {
      completion.done(e);
      return;
    }
    if (done) {
      completion.done(null);
      return;
    }
    Task blocking = () -> device.write(offset, sources);
    RingWriter ringWriter = async.wantsRing() ? writer() : null;
    if (ringWriter == null) {
      run(blocking, completion);
      return;
    }
    inFlight.incrementAndGet();
    ringWriter.start(
        new RingWriter.Write(
            device,
            offset,
            sources,
            written -> {
              if (written) {
                finish(completion, null);
              } else {
                onWorker(blocking, completion);
              }
            }));
  }

  private @Nullable RingWriter writer() {
    if (writer == null && !ringFailed) {
      writer = RingWriter.open();
      if (writer == null) {
        ringFailed = true;
      }
    }
    return writer;
  }

  /// Reads if that needs no waiting. For buffers that the caller cannot give to the queue.
  public boolean readInline(BlockIo device, long offset, ByteBuffer... targets) throws IOException {
    return device.tryRead(offset, targets, AsyncIo.NONE) == Attempt.DONE;
  }

  /// Writes if that needs no waiting. For buffers that the caller cannot give to the queue.
  public boolean writeInline(BlockIo device, long offset, ByteBuffer... sources)
      throws IOException {
    return tryWrite(device, offset, sources, AsyncIo.NONE);
  }

  private boolean tryWrite(BlockIo device, long offset, ByteBuffer[] sources, AsyncIo async)
      throws IOException {
    long start = System.nanoTime();
    if (writeStalls.isBackingOff(start)) {
      return false;
    }
    long length = IoVector.of(sources).length();
    boolean done = device.tryWrite(offset, sources, async) == Attempt.DONE;
    if (done) {
      writeStalls.record(start, System.nanoTime(), length);
    }
    return done;
  }

  /// Starts a task on a worker thread: a flush, a discard or a write of zeros.
  public void run(Task task, Completion completion) {
    inFlight.incrementAndGet();
    onWorker(task, completion);
  }

  private void onWorker(Task task, Completion completion) {
    workers.execute(() -> finish(completion, failureOf(task)));
  }

  private void finish(Completion completion, @Nullable Exception failure) {
    finished.add(new Finished(completion, failure));
    signal();
  }

  /// A read whose missing parts go through io_uring. A worker repeats it if one fails, or the plan
  /// has become invalid.
  private final class RingRead {
    private final AsyncIo async;
    private final AsyncIo.Read read;
    private final Task blocking;
    private final Completion completion;
    private int pending;

    RingRead(AsyncIo async, AsyncIo.Read read, Task blocking, Completion completion) {
      this.async = async;
      this.read = read;
      this.blocking = blocking;
      this.completion = completion;
      this.pending = read.transfers();
    }

    void submit(@Nullable IoRing to) {
      if (to == null || to.freeSlots() < pending) {
        onWorker(blocking, completion);
      } else {
        read.plan().submit(to, read.target(), this::transferEnded);
      }
    }

    private void transferEnded() {
      if (--pending > 0) {
        return;
      }
      if (read.plan().isComplete() && read.plan().isValid()) {
        async.succeeded();
        finished.add(new Finished(completion, null));
      } else {
        onWorker(blocking, completion);
      }
    }
  }

  private void submit() {
    if (started.isEmpty()) {
      return;
    }
    if (ring == null && !ringFailed) {
      openRing();
    }
    for (RingRead each = started.poll(); each != null; each = started.poll()) {
      each.submit(ring);
    }
    if (ring != null) {
      ring.submit();
    }
  }

  private void openRing() {
    try {
      if (poller == null) {
        poller = new Poller();
      }
      ring = IoRing.open(RING_ENTRIES);
    } catch (IOException e) {
      // The process has no descriptor left. Workers need none.
      IoRing.reportFallback(e.toString());
    }
    ringFailed = ring == null;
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
    submit();
    if (ring != null) {
      ring.reap();
    }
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
    sleeper.set(Thread.currentThread());
    try {
      long limit = woken || !finished.isEmpty() || !started.isEmpty() ? 0 : timeoutNanos;
      Poller polling = poller;
      if (polling != null) {
        return polling.await(limit, ring == null ? -1 : ring.descriptor(), descriptors);
      }
      LockSupport.parkNanos(this, limit < 0 ? Long.MAX_VALUE : limit);
      return 0;
    } finally {
      sleeper.set(null);
      woken = false;
    }
  }

  /// Ends the current or the next [#await]. Change the state that its caller checks first.
  public void wake() {
    woken = true;
    signal();
  }

  private void signal() {
    Thread thread = sleeper.getAndSet(null);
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
    if (ring != null) {
      ring.close();
      ring = null;
    }
    RingWriter ringWriter = writer;
    writer = null;
    if (ringWriter != null) {
      ringWriter.close();
    }
    Poller polling = poller;
    if (polling != null) {
      polling.close();
    }
  }
}
