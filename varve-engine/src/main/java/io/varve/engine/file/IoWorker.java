// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import io.varve.engine.StoreException;
import io.varve.ffi.internal.Mount;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/// One call of a [HangGuard], shared by the thread that runs it and those that wait. Thread-safe.
final class IoWorker<T> implements Runnable {
  static final Duration SLICE = Duration.ofMillis(50);

  private static final ScopedValue<IoWorker<?>> CURRENT = ScopedValue.newInstance();

  private final HangGuard.Body<T> body;

  /// The worker that has started this one, which shares its fate.
  private final @Nullable IoWorker<?> parent = current().orElse(null);

  private final CountDownLatch done = new CountDownLatch(1);
  private final AtomicBoolean progressed = new AtomicBoolean();
  private final List<Closeable> resources = new ArrayList<>();
  private volatile @Nullable StoreException abandoned;

  private volatile String mount = "";

  /// The latch publishes these.
  private @Nullable T value;

  private @Nullable Throwable failure;
  private boolean interrupted;

  IoWorker(HangGuard.Body<T> body) {
    this.body = body;
  }

  static Optional<IoWorker<?>> current() {
    return CURRENT.isBound() ? Optional.of(CURRENT.get()) : Optional.empty();
  }

  @Override
  public void run() {
    try {
      value = ScopedValue.where(CURRENT, this).call(body::run);
    } catch (IOException | RuntimeException | Error e) {
      failure = e;
    } finally {
      interrupted = Thread.interrupted();
      done.countDown();
    }
  }

  boolean isDone() {
    return done.getCount() == 0;
  }

  /// Returns true if it is done. An interrupt does not end the wait, and its flag stays set.
  boolean awaitSlice() {
    boolean flag = Thread.interrupted();
    try {
      return done.await(SLICE.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException _) {
      flag = true;
      return isDone();
    } finally {
      if (flag) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /// Call it once it is done.
  @SuppressWarnings("NullAway") // The body decides whether its result may be null.
  T result() throws IOException {
    return switch (failure) {
      case null -> value;
      case IOException e -> throw e;
      case RuntimeException e -> throw e;
      default -> throw (Error) Objects.requireNonNull(failure);
    };
  }

  /// True if the body has left its thread interrupted.
  boolean wasInterrupted() {
    return interrupted;
  }

  /// Records the mount that it may be blocked on, unless it has.
  void recordMount(Path directory) throws IOException {
    if (mount.isEmpty()) {
      mount = Mount.idOf(directory);
    }
  }

  String mount() {
    return mount;
  }

  void progress() {
    progressed.set(true);
  }

  /// True if it has reported progress since the last call.
  boolean hasProgressed() {
    return progressed.getAndSet(false);
  }

  void requireAwaited() {
    StoreException why = abandoned;
    if (why != null) {
      throw new StoreException(why.code(), why.reason(), why.cure());
    }
    if (parent != null) {
      parent.requireAwaited();
    }
  }

  synchronized void closeIfAbandoned(Closeable resource) {
    resources.add(resource);
  }

  /// @param why receives the failures to close a resource
  synchronized void abandon(StoreException why) {
    abandoned = why;
    for (Closeable resource : resources) {
      try {
        resource.close();
      } catch (IOException | RuntimeException e) {
        why.addSuppressed(e);
      }
    }
  }
}
