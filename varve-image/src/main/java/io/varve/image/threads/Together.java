// SPDX-License-Identifier: Apache-2.0
package io.varve.image.threads;

import java.io.Closeable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Iterator;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;

/// Pieces of work that run at the same time, so that the store makes what they write durable in one
/// go. One thread begins them and waits for all.
public final class Together implements Closeable {
  private static final int MOST_AT_ONCE = 16;
  private static final int PROCESSORS = Runtime.getRuntime().availableProcessors();

  /// A new thread costs more than most pieces, so an idle one stays for a minute.
  private static final Executor THREADS =
      Executors.newCachedThreadPool(
          Thread.ofPlatform()
              .daemon()
              .name("varve-together")
              .inheritInheritableThreadLocals(false)
              .factory());

  private final Semaphore room = new Semaphore(MOST_AT_ONCE);
  private final Queue<Throwable> failures = new ConcurrentLinkedQueue<>();

  /// One piece.
  @FunctionalInterface
  public interface Work {
    void run() throws IOException;
  }

  /// The piece for one of several things.
  @FunctionalInterface
  public interface WorkOn<T> {
    void run(T each) throws IOException;
  }

  /// The piece for one of several things, with a result.
  @FunctionalInterface
  public interface Look<T, R> {
    R at(T each) throws IOException;
  }

  /// Returns the results in the order of `all`, for pieces that flush nothing. The caller and a
  /// thread for each further processor take one piece after the other. Fails as [#end] does.
  public static <T, R> List<R> map(List<T> all, Look<T, R> look) throws IOException {
    List<R> results = new ArrayList<>(Collections.nCopies(all.size(), null));
    AtomicInteger next = new AtomicInteger();
    Semaphore ended = new Semaphore(0);
    Together together = new Together();
    Runnable take =
        () -> {
          for (int i = next.getAndIncrement(); i < all.size(); i = next.getAndIncrement()) {
            int place = i;
            together.run(() -> results.set(place, look.at(all.get(place))));
            ended.release();
          }
        };
    int threads = Math.min(all.size(), Math.min(PROCESSORS, MOST_AT_ONCE));
    for (int i = 1; i < threads; i++) {
      start(take);
    }
    take.run();
    // Not for the threads: one that starts late finds no piece.
    ended.acquireUninterruptibly(all.size());
    together.end();
    return results;
  }

  /// Does the work on all of them, on the last in the caller's thread. Fails as [#end] does.
  public static <T> void each(List<T> all, WorkOn<T> work) throws IOException {
    try (Together together = new Together()) {
      for (Iterator<T> left = all.iterator(); left.hasNext(); ) {
        T each = left.next();
        if (left.hasNext()) {
          together.begin(() -> work.run(each));
        } else {
          together.run(() -> work.run(each));
        }
      }
      together.end();
    }
  }

  public void begin(Work work) {
    room.acquireUninterruptibly();
    start(() -> {
      try {
        run(work);
      } finally {
        room.release();
      }
    });
  }

  private static void start(Runnable piece) {
    try {
      THREADS.execute(piece);
    } catch (OutOfMemoryError _) {
      // The process gets no further thread.
      piece.run();
    }
  }

  private void run(Work work) {
    try {
      work.run();
    } catch (IOException | RuntimeException | Error e) {
      failures.add(e);
    }
  }

  /// Returns when all have ended, however they did.
  @Override
  public void close() {
    room.acquireUninterruptibly(MOST_AT_ONCE);
    room.release(MOST_AT_ONCE);
  }

  /// Waits for all.
  ///
  /// @throws IOException the first failure, as are unchecked ones; the others come with it
  public void end() throws IOException {
    close();
    @Nullable Throwable first = null;
    for (Throwable failure : failures) {
      if (first == null) {
        first = failure;
      } else {
        first.addSuppressed(failure);
      }
    }
    if (first instanceof IOException io) {
      throw io;
    }
    if (first instanceof RuntimeException runtime) {
      throw runtime;
    }
    if (first instanceof Error error) {
      throw error;
    }
  }
}
