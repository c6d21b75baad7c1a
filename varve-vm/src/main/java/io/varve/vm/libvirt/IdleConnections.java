// SPDX-License-Identifier: Apache-2.0
package io.varve.vm.libvirt;

import io.varve.engine.Pause;
import io.varve.ffi.libvirt.LibvirtConnection;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/// Keeps one unused connection to each daemon, so that a command connects only once.
///
/// A connection has one user at a time: libvirt runs only five requests of a client at once, and a
/// hung VM must not delay the others. Thread-safe.
final class IdleConnections {
  /// A socket-activated daemon exits only when it has no clients.
  private static final Duration SWEEP_INTERVAL = Duration.ofMinutes(1);

  private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(1);

  private final Map<String, LibvirtConnection> byUri = new ConcurrentHashMap<>();
  private final AtomicBoolean sweepScheduled = new AtomicBoolean();

  /// Removes and returns a connection, which the daemon may have closed meanwhile.
  @Nullable LibvirtConnection take(String uri) {
    return byUri.remove(uri);
  }

  void add(String uri, LibvirtConnection connection) {
    if (byUri.putIfAbsent(uri, connection) != null) {
      close(connection);
    } else if (sweepScheduled.compareAndSet(false, true)) {
      Daemon.THREADS.execute(() -> {
        Pause.REAL.pause(SWEEP_INTERVAL);
        sweepScheduled.set(false);
        closeAll();
      });
    }
  }

  void closeAll() {
    byUri.keySet().forEach(uri -> Optional.ofNullable(take(uri)).ifPresent(IdleConnections::close));
  }

  /// Closing is a request to the daemon, which may hang.
  static void close(LibvirtConnection connection) {
    CountDownLatch closed = new CountDownLatch(1);
    Daemon.THREADS.execute(() -> {
      connection.close();
      closed.countDown();
    });
    try {
      boolean _ = closed.await(CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }
}
