// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.engine.BusyException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.file.HangGuard;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Runs long work in pools under a [HangGuard]. An abandoned worker is fenced like a process that
/// has lost its locks, so it changes nothing more if it wakes.
public record PoolSupervisor(Context context) {
  /// The work runs in another thread, as part of the caller's engine call and under its locks.
  public <T> T run(Collection<PoolDirectory> poolDirs, Problems.Body<T> work) throws IOException {
    AtomicReference<@Nullable T> result = new AtomicReference<>();
    Problems.Body<T> joined = EngineCall.inheriting(work);
    Fence.Action fenced = Fence.inheriting(() -> result.set(joined.run()));
    HangGuard.supervise(
        probes(poolDirs),
        () -> {
          fenced.run();
          return true;
        });
    return Objects.requireNonNull(result.get());
  }

  /// Supervises work that makes its own engine calls. A pool that already hangs is left out,
  /// because those calls refuse it or skip it.
  public <T> T runCalls(Predicate<String> names, HangGuard.Body<T> work) throws IOException {
    List<PoolDirectory> responding = new ArrayList<>();
    for (PoolRow pool : context.read(CatalogTx::pools)) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      if (names.test(pool.name()) && responds(poolDir)) {
        responding.add(poolDir);
      }
    }
    return HangGuard.supervise(probes(responding), work);
  }

  private boolean responds(PoolDirectory poolDir) {
    try {
      context.rows().requireResponding(poolDir);
      return true;
    } catch (IOException | BusyException _) {
      // The work and the checks report it.
      return false;
    }
  }

  private static Map<HangGuard, HangGuard.Body<?>> probes(Collection<PoolDirectory> poolDirs) {
    Map<HangGuard, HangGuard.Body<?>> probes = new HashMap<>();
    for (PoolDirectory poolDir : poolDirs) {
      if (poolDir.virtual()) {
        probes.put(HangGuard.of(poolDir.root()), () -> probe(poolDir));
      }
    }
    return probes;
  }

  /// A failure is a response too. The work folder gets the time stamp that it has, which is a write
  /// to the server or the device.
  private static boolean probe(PoolDirectory poolDir) throws IOException {
    Path work = poolDir.root().resolve(PoolDirectory.WORK);
    if (poolDir.root().toFile().getTotalSpace() > 0) {
      Files.setLastModifiedTime(work, Files.getLastModifiedTime(work));
    }
    Directories.flush(work);
    return true;
  }
}
