// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import java.io.IOException;
import java.nio.channels.ClosedChannelException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/// The connections of one client: each request has one to itself, and more are made as callers come
/// at the same time.
///
/// Once a connection is lost, all are: a server that comes back may have lost what it had accepted
/// and not flushed. If there is nothing of that kind, the client may connect again, and each caller
/// repeats the request that it had under way.
final class ConnectionPool {
  private static final long PAUSE_NANOS = Duration.ofMillis(100).toNanos();

  /// Makes one more connection to the same disk.
  interface Maker {
    ClientLine make() throws IOException;
  }

  /// A new connection led to a disk that differs from that of the first.
  static final class OtherDiskException extends IOException {
    private static final long serialVersionUID = 1;

    OtherDiskException(String message) {
      super(message);
    }
  }

  interface Use {
    /// May be called again, over another connection.
    void on(ClientLine line) throws IOException;

    /// False if what has come already cannot be taken back.
    default boolean repeatable() {
      return true;
    }
  }

  private final Maker maker;
  private final long patience;
  private final Unflushed unflushed = new Unflushed();
  private final ReentrantLock lock = new ReentrantLock();
  private final Condition free = lock.newCondition();
  private final Condition ending = lock.newCondition();
  private final Deque<ClientLine> idle = new ArrayDeque<>();
  private final Set<ClientLine> all = new HashSet<>();

  private int most;

  /// Connections that are being made.
  private int coming;

  private @Nullable IOException lost;
  private volatile boolean closed;

  /// @param patience how long a request waits for a server that has gone; zero: not at all
  ConnectionPool(ClientLine first, int most, Duration patience, Maker maker) {
    this.maker = maker;
    this.most = most;
    this.patience = patience.toNanos();
    idle.add(first);
    all.add(first);
  }

  /// Runs a request that changes nothing. A failure that the server reports leaves the connection
  /// in use.
  void use(Use request) throws IOException {
    run(request, () -> {});
  }

  /// Runs a request whose effect may be lost until [#flush] has returned.
  void change(Use request) throws IOException {
    run(request, unflushed::changed);
  }

  void flush(Use request) throws IOException {
    long before = unflushed.now();
    run(request, () -> unflushed.flushed(before));
  }

  private void run(Use request, Runnable done) throws IOException {
    long since = 0;
    while (true) {
      ClientLine line = take(since);
      try {
        request.on(line);
      } catch (NbdErrorException e) {
        give(line, () -> {});
        throw e;
      } catch (IOException | RuntimeException e) {
        since = since == 0 ? now() : since;
        if (!lose(line, e) || !request.repeatable() || late(since)) {
          throw e;
        }
        continue;
      }
      if (give(line, done)) {
        return;
      }
      // The server has gone after its answer, and perhaps with what it had accepted.
      since = since == 0 ? now() : since;
    }
  }

  /// Never zero.
  private static long now() {
    return System.nanoTime() | 1;
  }

  private boolean late(long since) {
    return System.nanoTime() - since >= patience;
  }

  /// @param since when the request first lost its connection, 0 if it has not
  private ClientLine take(long since) throws IOException {
    long start = since;
    while (true) {
      lock.lock();
      try {
        while (true) {
          requireUsable();
          ClientLine line = idle.poll();
          if (line != null) {
            return line;
          }
          if (all.size() + coming < most) {
            coming++;
            break;
          }
          free.awaitUninterruptibly();
        }
      } finally {
        lock.unlock();
      }
      try {
        return another();
      } catch (IOException e) {
        if (e instanceof OtherDiskException && makeNoMore()) {
          continue;
        }
        start = start == 0 ? now() : start;
        if (late(start)) {
          throw e;
        }
        pause();
      }
    }
  }

  /// Goes on with the connections that are there; false if there is none. They still lead to the
  /// right disk, which another client may have resized.
  private boolean makeNoMore() {
    lock.lock();
    try {
      if (all.isEmpty()) {
        return false;
      }
      most = all.size();
      return true;
    } finally {
      lock.unlock();
    }
  }

  private void pause() throws IOException {
    lock.lock();
    try {
      long left = PAUSE_NANOS;
      while (left > 0 && !closed) {
        left = ending.awaitNanos(left);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted while waiting for the server", e);
    } finally {
      lock.unlock();
    }
  }

  private ClientLine another() throws IOException {
    ClientLine line = null;
    try {
      line = maker.make();
      return line;
    } finally {
      lock.lock();
      try {
        coming--;
        if (line != null) {
          all.add(line);
        }
        free.signal();
      } finally {
        lock.unlock();
      }
    }
  }

  void requireOpen() throws ClosedChannelException {
    if (closed) {
      throw new ClosedChannelException();
    }
  }

  private void requireUsable() throws IOException {
    requireOpen();
    if (lost != null) {
      throw new IOException(
          "the connection to the server was lost before: " + lost.getMessage(), lost);
    }
  }

  /// Gives a connection back. False if it is given up already, with all others.
  private boolean give(ClientLine line, Runnable done) {
    lock.lock();
    try {
      if (!all.contains(line)) {
        return lost != null || closed;
      }
      done.run();
      idle.push(line);
      free.signal();
      return true;
    } finally {
      lock.unlock();
    }
  }

  /// Gives all connections up. True if the client may connect again.
  private boolean lose(ClientLine line, Exception reason) {
    List<ClientLine> gone = List.of();
    lock.lock();
    try {
      boolean again =
          patience > 0
              && reason instanceof IOException
              && !(reason instanceof ProtocolException)
              && lost == null
              && !closed;
      if (!all.contains(line)) {
        return again;
      }
      again &= unflushed.none();
      if (!again && lost == null) {
        lost = reason instanceof IOException known ? known : new IOException(reason);
      }
      gone = again ? new ArrayList<>(all) : List.of(line);
      all.removeAll(gone);
      idle.removeAll(gone);
      free.signalAll();
      return again;
    } finally {
      lock.unlock();
      gone.forEach(ClientLine::drop);
    }
  }

  /// Ends all connections; requests that are under way fail.
  ///
  /// @param disconnect whether idle connections send `NBD_CMD_DISC`
  void close(boolean disconnect) throws IOException {
    Set<ClientLine> resting;
    Set<ClientLine> busy;
    lock.lock();
    try {
      if (closed) {
        return;
      }
      closed = true;
      resting = disconnect ? new HashSet<>(idle) : Set.of();
      busy = new HashSet<>(all);
      busy.removeAll(resting);
      free.signalAll();
      ending.signalAll();
    } finally {
      lock.unlock();
    }
    busy.forEach(ClientLine::drop);
    for (ClientLine line : resting) {
      line.close();
    }
  }

  /// Counts changes, to know whether the server has accepted any that it may yet lose. Under the
  /// lock, but for [#now].
  private static final class Unflushed {
    private final AtomicLong changes = new AtomicLong();
    private long durable;

    long now() {
      return changes.get();
    }

    void changed() {
      changes.incrementAndGet();
    }

    void flushed(long before) {
      durable = Math.max(durable, before);
    }

    boolean none() {
      return changes.get() == durable;
    }
  }
}
