// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/// Runs tasks in parallel, and passes their results on in order. At most `window` are pending. For
/// one thread.

public final class Tasks<T> implements AutoCloseable {
  /// Receives a result, in the thread that submits the tasks.
  public interface Sink<T> {
    void accept(T result);
  }

  private final ExecutorService executor;
  private final Deque<Future<T>> pending = new ArrayDeque<>();
  private final int window;
  private final Sink<T> sink;
  private final Runnable heartbeat;

  /// @param heartbeat is called while waiting for a result, and may throw to cancel
  public Tasks(String name, int threads, int window, Sink<T> sink, Runnable heartbeat) {
    this.executor =
        Executors.newFixedThreadPool(threads, Thread.ofPlatform().name(name).daemon().factory());
    this.window = window;
    this.sink = sink;
    this.heartbeat = heartbeat;
  }

  /// Throws the failure of an earlier task.
  public void submit(Callable<T> task) {
    while (pending.size() >= window || (!pending.isEmpty() && pending.getFirst().isDone())) {
      sink.accept(await(pending.removeFirst()));
    }
    pending.add(executor.submit(task));
  }

  /// Waits for all results.
  public void finish() {
    while (!pending.isEmpty()) {
      sink.accept(await(pending.removeFirst()));
    }
  }

  private T await(Future<T> task) {
    while (true) {
      try {
        return task.get(200, TimeUnit.MILLISECONDS);
      } catch (TimeoutException _) {
        heartbeat.run();
      } catch (InterruptedException _) {
        Thread.currentThread().interrupt();
        throw new CancellationException("interrupted");
      } catch (ExecutionException e) {
        switch (e.getCause()) {
          case RuntimeException cause -> throw cause;
          case Error cause -> throw cause;
          case null, default -> throw new IllegalStateException(e);
        }
      }
    }
  }

  /// Abandons the pending tasks.
  @Override
  public void close() {
    executor.shutdownNow();
  }
}
