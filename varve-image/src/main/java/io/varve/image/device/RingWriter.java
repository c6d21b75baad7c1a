// SPDX-License-Identifier: Apache-2.0
package io.varve.image.device;

import io.varve.ffi.aio.IoRing;
import io.varve.ffi.aio.Poller;
import io.varve.image.storage.io.PendingWrite;
import io.varve.image.threads.IoWorkers;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Runs the direct overwrites of one queue through io_uring, all in one thread.
///
/// They hold locks that a snapshot waits for, so they cannot depend on the front end's thread,
/// which a client may block. This thread waits only for the device. Thread-safe.
final class RingWriter implements AutoCloseable {
  private static final int ENTRIES = 128;

  /// @param done gets false if the write has to be repeated with the blocking call
  @SuppressWarnings("ArrayRecordComponent") // Never compared.
  record Write(BlockIo device, long offset, ByteBuffer[] sources, Consumer<Boolean> done) {}

  private final IoRing ring;
  private final Poller poller;
  private final IoWorkers thread = new IoWorkers(1);
  private final Queue<Write> waiting = new ConcurrentLinkedQueue<>();
  private volatile boolean sleeping;

  /// Guarded by this.
  private boolean running;

  private RingWriter(IoRing ring, Poller poller) {
    this.ring = ring;
    this.poller = poller;
  }

  /// Null if io_uring is unavailable.
  static @Nullable RingWriter open() {
    IoRing ring = IoRing.open(ENTRIES);
    if (ring == null) {
      return null;
    }
    try {
      return new RingWriter(ring, new Poller());
    } catch (IOException e) {
      ring.close();
      IoRing.reportFallback(e.toString());
      return null;
    }
  }

  void start(Write write) {
    boolean idle;
    synchronized (this) {
      waiting.add(write);
      idle = !running;
      running = true;
    }
    if (idle) {
      thread.execute(this::run);
    } else if (sleeping) {
      sleeping = false;
      poller.wake();
    }
  }

  private void run() {
    do {
      while (ring.freeSlots() > 0 && !waiting.isEmpty()) {
        prepare(waiting.remove());
      }
      ring.submit();
      await();
      ring.reap();
    } while (!stopIfIdle());
  }

  private void prepare(Write write) {
    AsyncIo async = new AsyncIo(AsyncIo.Use.RING);
    Attempt attempt = Attempt.WOULD_BLOCK;
    try {
      attempt = write.device.tryWrite(write.offset, write.sources, async);
    } catch (IOException | RuntimeException _) {
      // The blocking call reports it.
    }
    PendingWrite pending = async.write();
    if (pending == null) {
      write.done.accept(attempt == Attempt.DONE);
      return;
    }
    pending.submit(
        ring,
        written -> {
          if (written) {
            async.succeeded();
          }
          write.done.accept(written);
        });
  }

  private void await() {
    sleeping = true;
    try {
      if (ring.freeSlots() < ENTRIES && (waiting.isEmpty() || ring.freeSlots() == 0)) {
        poller.await(-1, ring.descriptor());
      }
    } catch (IOException _) {
      ring.drain();
    } finally {
      sleeping = false;
    }
  }

  private synchronized boolean stopIfIdle() {
    running = ring.freeSlots() < ENTRIES || !waiting.isEmpty();
    return !running;
  }

  /// Frees the ring once the thread has left it. No write may be started any more.
  @Override
  public void close() {
    thread.execute(() -> {
      ring.close();
      poller.close();
    });
  }
}
