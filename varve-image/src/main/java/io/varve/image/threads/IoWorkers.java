// SPDX-License-Identifier: Apache-2.0
package io.varve.image.threads;

import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import org.jspecify.annotations.Nullable;

/// Runs blocking tasks on the process's I/O threads, a limited number at a time and the rest in
/// order of arrival. Threads start on demand and end when they are idle. Thread-safe.
public final class IoWorkers {
  private static final Executor THREADS =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("varve-io-", 0).factory());

  private final int limit;
  private final Queue<Runnable> backlog = new ArrayDeque<>();
  private int running;

  public IoWorkers(int limit) {
    this.limit = limit;
  }

  /// True if a task would have to wait for its turn.
  public synchronized boolean isBusy() {
    return running == limit;
  }

  /// @param task must not throw
  public void execute(Runnable task) {
    synchronized (this) {
      if (running == limit) {
        backlog.add(task);
        return;
      }
      running++;
    }
    try {
      THREADS.execute(() -> work(task));
    } catch (OutOfMemoryError _) {
      // The process cannot start another thread. Blocking the caller is better than failing.
      work(task);
    }
  }

  private void work(Runnable first) {
    for (Runnable task = first; task != null; task = next()) {
      task.run();
    }
  }

  private synchronized @Nullable Runnable next() {
    Runnable task = backlog.poll();
    if (task == null) {
      running--;
    }
    return task;
  }
}
