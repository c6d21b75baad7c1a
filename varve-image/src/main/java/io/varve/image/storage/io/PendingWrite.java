// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.io;

import io.varve.ffi.Fd;
import io.varve.ffi.IoVector;
import io.varve.ffi.aio.IoRing;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// A direct overwrite whose locks are held. The thread that prepared it must submit it and reap its
/// completion, and must not wait for any lock meanwhile.
public final class PendingWrite {
  /// Prepares a write, or returns null.
  @FunctionalInterface
  public interface Preparation {
    @Nullable PendingWrite run() throws IOException;
  }

  private final Fd fd;
  private final long position;
  private final IoVector source;
  private final List<Runnable> onEnd = new ArrayList<>();

  PendingWrite(Fd fd, long position, IoVector source) {
    this.fd = fd;
    this.position = position;
    this.source = source;
  }

  /// Prepares a write that keeps `lock` shared until it has ended. Returns null if another thread
  /// has the lock exclusively, or waits for it.
  ///
  /// @param afterwards runs when the write has ended, before the lock is released
  public static @Nullable PendingWrite under(
      ReentrantReadWriteLock lock, Preparation preparation, Runnable afterwards)
      throws IOException {
    if (lock.hasQueuedThreads() || !lock.readLock().tryLock()) {
      return null;
    }
    PendingWrite write = null;
    try {
      write = preparation.run();
      return write;
    } finally {
      if (write == null) {
        lock.readLock().unlock();
      } else {
        write.onEnd(afterwards);
        write.onEnd(lock.readLock()::unlock);
      }
    }
  }

  /// Adds an action for the end of the write, whether it succeeds or not. They run in order.
  public void onEnd(Runnable action) {
    onEnd.add(action);
  }

  /// @param done gets true if all data was written
  public void submit(IoRing ring, Consumer<Boolean> done) {
    ring.add(
        fd,
        true,
        position,
        source,
        count -> {
          onEnd.forEach(Runnable::run);
          done.accept(count == source.length());
        });
  }
}
