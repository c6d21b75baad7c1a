// SPDX-License-Identifier: Apache-2.0
package io.varve.server.disk;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/// Bounds how long the server waits for one disk to close. A request or a flush can block forever
/// on a file system that has evicted this host. The close itself continues after the deadline, and
/// the disk's image locks exclude other writers until it ends. Thread-safe, and takes no lock.
final class CloseDeadline {
  static final Duration LIMIT = Duration.ofSeconds(60);

  /// Work that may close the disk.
  interface Action {
    void run() throws IOException;
  }

  private final String disk;
  private final InstantSource clock;
  private final AtomicReference<@Nullable Instant> began = new AtomicReference<>();
  private final CompletableFuture<@Nullable Void> ended = new CompletableFuture<>();
  private final CompletableFuture<@Nullable Void> missed = new CompletableFuture<>();

  CloseDeadline(String disk, InstantSource clock) {
    this.disk = disk;
    this.clock = clock;
  }

  /// Starts the deadline, unless it has started.
  void begin() {
    began.compareAndSet(null, clock.instant());
  }

  void end() {
    ended.complete(null);
  }

  /// Called periodically. Returns true once, when it finds that the deadline has passed.
  boolean expire() {
    Instant start = began.get();
    return start != null
        && !ended.isDone()
        && clock.instant().isAfter(start.plus(LIMIT))
        && missed.complete(null);
  }

  /// True from [#expire] until the close ends.
  boolean isHung() {
    return missed.isDone() && !ended.isDone();
  }

  /// Waits for a close that has begun, until it ends or hangs.
  void await() {
    if (began.get() != null) {
      CompletableFuture.anyOf(ended, missed).join();
    }
  }

  /// @throws BusyException if the close hangs
  void refuseIfHung() {
    if (isHung()) {
      throw new BusyException(
          ProblemCode.BUSY,
          "the server has been closing '%s' for more than %d s".formatted(disk, LIMIT.toSeconds()),
          "Check this host's mount of the pool. If the disk stays open, restart the server, or"
              + " reboot the host. The server's log has a thread dump.");
    }
  }

  /// Runs an action in a thread of its own, so that a hang does not block the caller.
  ///
  /// @throws BusyException if the close hangs
  void run(Action action) throws IOException {
    CompletableFuture<@Nullable Void> done = new CompletableFuture<>();
    Thread.ofPlatform()
        .daemon()
        .name("close " + disk)
        .start(() -> {
          try {
            action.run();
            done.complete(null);
          } catch (IOException | RuntimeException | Error e) {
            done.completeExceptionally(e);
          }
        });
    try {
      CompletableFuture.anyOf(done, missed).join();
      refuseIfHung();
      done.join();
    } catch (CompletionException e) {
      switch (e.getCause()) {
        case IOException cause -> throw cause;
        case RuntimeException cause -> throw cause;
        case null, default -> throw e;
      }
    }
  }
}
