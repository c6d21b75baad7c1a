// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import io.varve.ffi.ipc.EventFd;
import io.varve.image.device.RequestQueue;
import java.io.IOException;
import org.jspecify.annotations.Nullable;

/// The thread of a running queue: it serves batches of requests, polls briefly, and then sleeps
/// until the guest kicks it or a request completes.
final class QueueThread {
  /// Waking a thread costs more than a cached request.
  private static final long POLL_NANOS = 50_000;

  /// If polling finds nothing, it is skipped for a growing number of sleeps, up to this one.
  private static final int MAX_POLL_BACKOFF = 255;

  /// After this many consecutive kicks without a request, each further one is delayed.
  private static final int MAX_EMPTY_KICKS = 64;

  private static final long EMPTY_KICK_DELAY_NANOS = 10_000_000;

  enum Ending {
    /// Requests that the device is not working on stay in flight.
    PAUSE,
    /// No request stays in flight: the VM may be saved or migrated next.
    STOP
  }

  private final Virtqueue.Settings settings;
  private final Session session;
  private final RequestQueue io = new RequestQueue();
  private final Thread thread;
  private volatile @Nullable Ending ending;

  /// Read by another thread after this one has ended.
  private int base;

  private int pollBackoff;
  private int pollsToSkip;
  private int emptyKicks;

  private QueueThread(Virtqueue.Settings settings, Session session) {
    this.settings = settings;
    this.session = session;
    this.base = settings.base();
    String name = "vhost-%d-q%d".formatted(session.connection().process(), settings.index());
    this.thread = Thread.ofPlatform().daemon().name(name).unstarted(this::run);
  }

  static QueueThread start(Virtqueue.Settings settings, Session session) throws IOException {
    QueueThread queue = new QueueThread(settings, session);
    try {
      queue.thread.start();
    } catch (OutOfMemoryError e) {
      throw new IOException("cannot start a queue: " + e.getMessage(), e);
    }
    return queue;
  }

  /// Ends the thread, and returns [SplitRing#base]. Guest memory is not accessed afterwards.
  int end(Ending how) {
    ending = how;
    io.wake();
    Threads.join(
        thread,
        () -> {
          unblock(settings.call());
          unblock(settings.error());
        });
    return base;
  }

  private void unblock(@Nullable EventFd event) {
    try {
      if (event != null) {
        event.unblock();
      }
    } catch (IOException e) {
      session.log().accept("cannot check an eventfd: " + e.getMessage());
    }
  }

  private void run() {
    try (io) {
      serve(new SplitRing(settings));
    } catch (BrokenRingException e) {
      session.log().accept("queue %d has stopped: %s".formatted(settings.index(), e.getMessage()));
      signal(settings.error());
    } catch (IOException | RuntimeException | Error e) {
      // The JVM reports an access beyond the end of a truncated memory file as an InternalError.
      String reason =
          e instanceof InternalError ? "guest memory is no longer accessible" : e.toString();
      session
          .log()
          .accept("disconnected process %d: %s".formatted(session.connection().process(), reason));
      session.connection().disconnect();
    }
  }

  private void serve(SplitRing ring) throws IOException, BrokenRingException {
    RequestRunner requests = new RequestRunner(session, settings.shared(), ring, io);
    try {
      // A killed predecessor may have published requests without an interrupt.
      signal(settings.call());
      while (ending == null && !session.connection().isClosing()) {
        if (requests.startBatch() + requests.complete() > 0) {
          publish(ring);
          emptyKicks = 0;
        } else if (!poll(ring, requests)) {
          sleep(ring, requests);
        }
      }
      if (ending == Ending.STOP) {
        requests.finish();
      }
      io.drain();
      requests.complete();
      publish(ring);
    } catch (BrokenRingException e) {
      // The requests before the malformed one are valid.
      io.drain();
      publish(ring);
      throw e;
    } finally {
      requests.abandon();
      base = ring.base();
    }
  }

  private void publish(SplitRing ring) throws BrokenRingException {
    if (ring.publish()) {
      signal(settings.call());
    }
  }

  private static void signal(@Nullable EventFd event) {
    if (event != null) {
      event.signal();
    }
  }

  /// Returns true if there is work after all.
  private boolean poll(SplitRing ring, RequestRunner requests) throws BrokenRingException {
    if (emptyKicks > 0 || pollsToSkip-- > 0) {
      return false;
    }
    pollsToSkip = 0;
    for (long start = System.nanoTime();
        System.nanoTime() - start < POLL_NANOS;
        Thread.onSpinWait()) {
      if (requests.complete() > 0 || (ring.hasAvailable() && requests.hasRoom())) {
        publish(ring);
        pollBackoff = 0;
        return true;
      }
    }
    pollBackoff = Math.min(2 * pollBackoff + 1, MAX_POLL_BACKOFF);
    pollsToSkip = pollBackoff;
    return false;
  }

  private void sleep(SplitRing ring, RequestRunner requests)
      throws IOException, BrokenRingException {
    if (!requests.hasRoom()) {
      io.await(-1);
      return;
    }
    if (emptyKicks >= MAX_EMPTY_KICKS) {
      io.await(EMPTY_KICK_DELAY_NANOS);
    }
    ring.enableKicks();
    boolean idle = !ring.hasAvailable() && !requests.hasResubmissions();
    settings.shared().memory().checkFaults();
    // The delay above may have consumed the wake-up of an ending.
    if (idle
        && ending == null
        && io.await(requests.nanosUntilRetry(), settings.kick().number()) != 0) {
      settings.kick().clear();
      emptyKicks = Math.min(emptyKicks + 1, MAX_EMPTY_KICKS);
    }
    ring.disableKicks();
  }
}
