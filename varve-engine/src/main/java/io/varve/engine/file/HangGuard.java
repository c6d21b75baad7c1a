// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import io.varve.engine.ProblemCode;
import io.varve.engine.StoreException;
import io.varve.ffi.internal.Mount;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/// Puts a deadline on the I/O in one directory, whose file system may hang (ADR 76). Thread-safe.
///
/// Blocked I/O cannot be cancelled, so it runs in a worker, which is abandoned at the deadline.
/// Until that worker returns, no further one starts for the directory, unless it is mounted again.
/// A worker calls [#requireAwaited] before it publishes or deletes anything.
///
/// Time is counted in slices of waiting, so a suspension of this process does not count.
public final class HangGuard {
  /// A system property with which tests shorten [Deadline#TRANSFER], in milliseconds. The other
  /// times shrink in proportion.
  public static final String TEST_DEADLINE = "varve.test.deadlineMillis";

  public static final String CURE =
      "Check its drive or its server. If that is gone for good, unmount it with umount --lazy.";

  private static final Map<Path, HangGuard> ALL = new ConcurrentHashMap<>();
  private static final ExecutorService THREADS =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("guarded I/O").factory());

  /// The longest time without progress.
  public enum Deadline {
    /// For a check, which somebody waits for. It allows for a drive that has to spin up.
    PROBE(6),
    TRANSFER(1);

    private final int divisor;

    Deadline(int divisor) {
      this.divisor = divisor;
    }

    public Duration duration() {
      return Duration.ofMillis(Long.getLong(TEST_DEADLINE, 180_000) / divisor);
    }

    private long slices() {
      return duration().dividedBy(IoWorker.SLICE);
    }
  }

  /// Code that may block.
  @FunctionalInterface
  public interface Body<T> {
    T run() throws IOException;
  }

  private final Path directory;

  /// The slices for which each abandoned worker is known to have been blocked.
  private final Map<IoWorker<?>, Long> blocked = new ConcurrentHashMap<>();

  private HangGuard(Path directory) {
    this.directory = directory;
  }

  /// The guard that all users of a directory in this process share.
  public static HangGuard of(Path directory) {
    return ALL.computeIfAbsent(directory, HangGuard::new);
  }

  /// Runs I/O that reports its [#progress], or is short. An interrupt only shortens the deadline,
  /// because a cancelled operation must still clean up.
  ///
  /// @throws StoreException with [ProblemCode#NOT_RESPONDING] at the deadline
  public <T> T call(Deadline deadline, Body<T> io) throws IOException {
    awaitBlockedWorkers(deadline);
    IoWorker<T> worker = new IoWorker<>(io);
    THREADS.execute(worker);
    for (long idle = 0; !worker.awaitSlice(); ) {
      try {
        worker.recordMount(directory);
      } catch (IOException e) {
        // Nobody waits for it any more, so it must not publish anything.
        worker.abandon(notResponding());
        throw e;
      }
      idle = worker.hasProgressed() ? 0 : idle + 1;
      if (idle >= limit(deadline)) {
        throw abandon(worker, idle);
      }
    }
    return worker.result();
  }

  private static long limit(Deadline deadline) {
    return (Thread.currentThread().isInterrupted() ? Deadline.PROBE : deadline).slices();
  }

  /// A worker that has missed a shorter deadline may still return in time for this one.
  private void awaitBlockedWorkers(Deadline deadline) throws IOException {
    forgetFormerMounts();
    for (Map.Entry<IoWorker<?>, Long> each : Map.copyOf(blocked).entrySet()) {
      IoWorker<?> worker = each.getKey();
      for (long idle = each.getValue(); !worker.isDone(); idle++) {
        blocked.merge(worker, idle, Math::max);
        if (idle >= limit(deadline)) {
          throw notResponding();
        }
        worker.awaitSlice();
      }
      blocked.remove(worker);
    }
  }

  /// A worker on a mount that was replaced may never return, and says nothing about the new one.
  private void forgetFormerMounts() throws IOException {
    if (!blocked.isEmpty()) {
      String mount = Mount.idOf(directory);
      blocked.keySet().removeIf(worker -> !worker.mount().equals(mount));
    }
  }

  private StoreException abandon(IoWorker<?> worker, long idle) {
    StoreException failure = notResponding();
    blocked.put(worker, idle);
    worker.abandon(failure);
    return failure;
  }

  private StoreException notResponding() {
    return new StoreException(
        ProblemCode.NOT_RESPONDING, directory + " does not respond: its file system hangs", CURE);
  }

  /// Runs work of any length, and probes its directories meanwhile. It is abandoned if a probe
  /// misses [Deadline#TRANSFER]. An interrupt is passed on.
  ///
  /// @param probes for each directory, I/O that no cache can serve
  /// @throws StoreException with [ProblemCode#NOT_RESPONDING] if it was abandoned
  public static <T> T supervise(Map<HangGuard, Body<?>> probes, Body<T> work) throws IOException {
    IoWorker<T> worker = new IoWorker<>(work);
    Thread thread =
        Thread.ofPlatform().daemon().name(Thread.currentThread().getName()).unstarted(worker);
    Map<HangGuard, Probe> running = new HashMap<>();
    long interval = Math.max(1, Deadline.PROBE.slices() / 3);
    boolean interrupted = false;
    try {
      thread.start();
      for (long now = 1; ; now++) {
        if (Thread.interrupted()) {
          interrupted = true;
          thread.interrupt();
        }
        if (worker.awaitSlice()) {
          interrupted |= worker.wasInterrupted();
          return worker.result();
        }
        for (Map.Entry<HangGuard, Body<?>> each : probes.entrySet()) {
          Probe probe = running.get(each.getKey());
          if (probe == null || probe.worker.isDone()) {
            if (now % interval == 0) {
              running.put(each.getKey(), new Probe(each.getKey().start(each.getValue()), now));
            }
          } else if (now - probe.began >= Deadline.TRANSFER.slices()) {
            StoreException failure = each.getKey().abandon(probe.worker, now - probe.began);
            worker.abandon(failure);
            thread.interrupt();
            throw failure;
          }
        }
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private record Probe(IoWorker<?> worker, long began) {}

  /// Returns a worker that is still blocked here, or else starts this probe.
  private IoWorker<?> start(Body<?> probe) throws IOException {
    forgetFormerMounts();
    blocked.keySet().removeIf(IoWorker::isDone);
    Optional<IoWorker<?>> waiting = blocked.keySet().stream().findAny();
    if (waiting.isPresent()) {
      return waiting.get();
    }
    IoWorker<?> worker = new IoWorker<>(probe);
    worker.recordMount(directory);
    THREADS.execute(worker);
    return worker;
  }

  /// True if a worker has missed [Deadline#TRANSFER] here, and is still blocked.
  public boolean isHung() throws IOException {
    forgetFormerMounts();
    return blocked.entrySet().stream()
        .anyMatch(each -> !each.getKey().isDone() && each.getValue() >= Deadline.TRANSFER.slices());
  }

  /// Restarts the deadline of the calling worker.
  public static void progress() {
    IoWorker.current().ifPresent(IoWorker::progress);
  }

  /// Fails if the calling thread is a worker that was abandoned.
  public static void requireAwaited() {
    IoWorker.current().ifPresent(IoWorker::requireAwaited);
  }

  /// Has a resource closed by another thread if the calling worker is abandoned. Closing it must be
  /// thread-safe and idempotent, and must not use the file system that hangs.
  public static void closeIfAbandoned(Closeable resource) {
    IoWorker.current().ifPresent(worker -> worker.closeIfAbandoned(resource));
  }
}
