// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.api.run.Run;
import io.varve.ops.OperationContext;
import io.varve.ops.Problems;
import java.io.Closeable;
import java.io.IOException;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Keeps the [RunFiles] of this process's run current, and notices that it was cancelled. A file
/// that cannot be written is only a warning, because backups must run on a full file system.
/// Thread-safe.
final class LiveRun {
  private static final Duration TICK = Duration.ofMillis(500);

  private final OperationContext context;
  private final RunFiles files;
  private final String id;
  private final Supplier<Run> state;
  private final CountDownLatch stopped = new CountDownLatch(1);
  private volatile boolean cancelled;

  /// Guarded by this; null unless the files exist.
  private @Nullable Closeable lock;

  LiveRun(OperationContext context, String id, Supplier<Run> state) {
    this.context = context;
    this.files = RunFiles.of(context.home());
    this.id = id;
    this.state = state;
  }

  boolean isCancelled() {
    return cancelled;
  }

  void start() {
    Run first = state.get();
    try {
      synchronized (this) {
        lock = files.tryLock(id);
      }
      files.create(new RunFiles.Stored(context.clock().instant(), first));

    } catch (IOException e) {
      warn(e);
    }
    Thread.ofPlatform().daemon().name("run").start(() -> publish(first));
  }

  private void publish(Run first) {
    Run last = first;
    try {
      while (!stopped.await(TICK.toMillis(), TimeUnit.MILLISECONDS)) {
        cancelled |= files.isCancelled(id);
        Run now = state.get();
        if (!now.equals(last)) {
          last = now;
          try {
            write(now);
          } catch (IOException e) {
            warn(e);
          }
        }
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  private synchronized void write(Run run) throws IOException {
    if (lock != null) {
      files.update(new RunFiles.Stored(context.clock().instant(), run));
    }
  }

  /// @param unstored the ended run if the audit log has not taken it; a later run then moves it
  ///   there
  void end(@Nullable Run unstored) {
    try {
      finish(unstored);
    } catch (IOException e) {
      warn(e);
    }
  }

  private synchronized void finish(@Nullable Run unstored) throws IOException {
    try (Closeable _ = lock) {
      if (unstored == null) {
        files.delete(id);
      } else {
        write(unstored);
      }
    } finally {
      lock = null;
    }
  }

  void release() {
    stopped.countDown();
    Closeable held;
    synchronized (this) {
      held = lock;
      lock = null;
    }
    try {
      if (held != null) {
        held.close();
      }
    } catch (IOException e) {
      warn(e);
    }
  }

  private void warn(IOException failure) {
    context.warn("other commands may not see this run: " + Problems.of(failure).detail());
  }
}
