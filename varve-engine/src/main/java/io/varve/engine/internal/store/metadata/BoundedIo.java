// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.HangGuard;
import io.varve.engine.internal.store.host.CephMount;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.ffi.internal.Mount;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/// Runs I/O on one pool in another thread, and stops waiting if the file system hangs.
///
/// A thread in a hung system call cannot be interrupted, so it is abandoned. Until it returns,
/// further calls on that mount fail at once and start no thread. A new mount is tried, because a
/// call on one that was evicted may never return.
final class BoundedIo {
  private static final long SLICE_MILLIS = 100;
  private static final int SLICES = 30;

  /// On a healthy CephFS, a call that follows another host's change can wait for the metadata
  /// server to flush its journal, which it does every 5 seconds.
  private static final int CEPH_SLICES = 120;

  private static final ExecutorService THREADS =
      Executors.newCachedThreadPool(Thread.ofPlatform().daemon().name("varve-pool-io").factory());

  private final PoolDirectory poolDir;

  /// The abandoned calls that have not returned, with the mounts that they are blocked on.
  private final Map<CompletableFuture<?>, String> overdue = new ConcurrentHashMap<>();

  BoundedIo(PoolDirectory poolDir) {
    this.poolDir = poolDir;
  }

  /// @throws BusyException if the pool does not respond
  <T> T call(Problems.Body<T> action) throws IOException {
    if ((!overdue.isEmpty() && overdue.containsValue(Mount.idOf(poolDir.root())))
        || HangGuard.of(poolDir.root()).isHung()) {
      throw unresponsive();
    }
    CompletableFuture<T> result = new CompletableFuture<>();
    THREADS.execute(() -> {
      try {
        result.complete(action.run());
      } catch (IOException | RuntimeException | Error e) {
        result.completeExceptionally(e);
      }
    });
    boolean interrupted = false;
    String mount = "";
    try {
      // Counts slices, so that time in which this process is suspended does not count.
      for (int slice = 0; slice < CEPH_SLICES; ) {
        if (slice == SLICES && !CephMount.contains(poolDir.root())) {
          break;
        }
        try {
          return result.get(SLICE_MILLIS, TimeUnit.MILLISECONDS);
        } catch (TimeoutException _) {
          if (slice++ == 0) {
            mount = Mount.idOf(poolDir.root());
          }
        } catch (InterruptedException _) {
          // A cancelled operation still needs transactions to roll back.
          interrupted = true;
        }
      }
    } catch (ExecutionException e) {
      switch (e.getCause()) {
        case IOException cause -> throw cause;
        case RuntimeException cause -> throw cause;
        case null, default -> throw new IllegalStateException(e);
      }
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
    overdue.put(result, mount);
    var _ = result.whenComplete((_, _) -> overdue.remove(result));
    throw unresponsive();
  }

  private BusyException unresponsive() {
    return new BusyException(
        ProblemCode.BUSY,
        "pool '%s' does not respond: its file system at %s hangs"
            .formatted(poolDir.row().name(), poolDir.root()),
        "Check the storage and the connection to it, then try again.");
  }
}
