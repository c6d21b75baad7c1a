// SPDX-License-Identifier: Apache-2.0
package io.varve.image.op.internal;

import java.io.IOException;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/// Collects the pieces that workers have prepared, and writes them in sequence.
///
/// The thread that submits the next piece in sequence writes it, along with any successors that are
/// ready, while the others keep preparing. No thread waits for its turn, so a descheduled worker
/// blocks the others only once all writers are in use.
///
/// Thread-safe. A worker owns a writer from acquiring it until it submits or releases it.
final class PieceQueue {
  private final boolean ordered;
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition freed = lock.newCondition();
  private final int most;
  private final Supplier<PieceWriter> factory;
  private final List<PieceWriter> writers = new ArrayList<>();
  private final ArrayDeque<PieceWriter> free = new ArrayDeque<>();
  private final Map<Long, PieceWriter> ready = new HashMap<>();
  private long turn;
  private boolean writing;
  private volatile boolean stopped;

  /// @param ordered false to write pieces immediately and concurrently
  /// @param most the maximum number of writers to create
  PieceQueue(boolean ordered, int most, Supplier<PieceWriter> factory) {
    this.ordered = ordered;
    this.most = most;
    this.factory = factory;
  }

  /// Waits for a free writer; returns null once another worker has failed. Call it before numbering
  /// the piece, so that the lowest outstanding number always has a writer.
  @Nullable PieceWriter acquire() {
    lock.lock();
    try {
      while (free.isEmpty() && writers.size() == most && !stopped) {
        freed.awaitUninterruptibly();
      }
      if (stopped) {
        return null;
      }
      if (free.isEmpty()) {
        writers.add(factory.get());
        return writers.getLast();
      }
      return free.removeFirst();
    } finally {
      lock.unlock();
    }
  }

  void release(PieceWriter writer) {
    lock.lock();
    try {
      // Reuse the most recent writer first: its buffer is still in the CPU cache.
      free.addFirst(writer);
      freed.signal();
    } finally {
      lock.unlock();
    }
  }

  /// Submits a prepared piece, and writes all pieces that are due.
  void submit(long number, PieceWriter writer) throws IOException {
    if (!ordered) {
      writer.finish();
      release(writer);
      return;
    }
    if (!begin(number, writer)) {
      return;
    }
    for (PieceWriter next = next(); next != null; next = next()) {
      next.finish();
      release(next);
    }
  }

  /// Enqueues a piece. Returns false if another worker is writing, and will handle it.
  private boolean begin(long number, PieceWriter writer) {
    lock.lock();
    try {
      ready.put(number, writer);
      if (writing) {
        return false;
      }
      writing = true;
      return true;
    } finally {
      lock.unlock();
    }
  }

  /// Returns the next piece in sequence. If it is not ready, gives up the writing role and returns
  /// null.
  private @Nullable PieceWriter next() {
    lock.lock();
    try {
      PieceWriter next = stopped ? null : ready.remove(turn);
      if (next == null) {
        writing = false;
      } else {
        turn++;
      }
      return next;
    } finally {
      lock.unlock();
    }
  }

  /// Stops handing out writers and writing pieces, after a failure.
  void stop() {
    stopped = true;
    lock.lock();
    try {
      freed.signalAll();
    } finally {
      lock.unlock();
    }
  }

  /// Closes all writers, after all workers have ended, and returns how many bytes they wrote.
  long close() {
    long written = 0;
    for (PieceWriter writer : writers) {
      written += writer.written();
      writer.close();
    }
    return written;
  }

  boolean stopped() {
    return stopped;
  }
}
