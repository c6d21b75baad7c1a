// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.internal.store.pool.ConcurrentReadRetry;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.FileFacts;
import io.varve.engine.model.SpaceView;
import io.varve.ffi.FileStat;
import io.varve.ffi.SystemCallException;
import io.varve.image.Layer;
import io.varve.image.qcow2.InternalSnapshot;
import io.varve.image.qcow2.LayerUsage;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.Qcow2Space;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.sparse.DataCounter;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/// Reads the space usage of layers, through a [UsageCache]. Thread-safe.
public final class LayerSpaces {
  /// Files changed within this many milliseconds are not cached, because a second change within the
  /// file system's timestamp granularity would go unnoticed.
  private static final long SETTLED = 2000;

  private static final long MILLI = 1_000_000;

  /// A compute snapshot inside a layer.
  ///
  /// @param covers the ranges that it maps
  /// @param space its data and tables; the allocated size counts only exclusive clusters
  record Inside(String name, long size, LayerRuns covers, SpaceView space) {}

  /// The usage of one layer.
  ///
  /// @param state of the file, or null if it cannot reveal a later change
  /// @param id the layer's ID, or null for a foreign image
  /// @param frozen whether its header marks it as frozen
  /// @param written whether another program has opened it for writing since it was frozen
  /// @param loadedRuns null if there are so many that [LayerSpaces#runs] loads them on demand
  public record LayerSpace(
      Path file,
      @Nullable FileStat state,
      @Nullable UUID id,
      boolean frozen,
      boolean written,
      long size,
      @Nullable LayerRuns loadedRuns,
      SpaceView space,
      List<Inside> inside) {
    /// True if the layer maps any guest range.
    boolean holdsAnything() {
      return loadedRuns == null || loadedRuns.start(0) < size;
    }

    LayerSpace withoutRuns() {
      return new LayerSpace(file, state, id, frozen, written, size, null, space, inside);
    }
  }

  private final LongSupplier clock;
  private final UsageCache cache;

  /// @param clock epoch milliseconds
  /// @param home the user's home directory, or null to cache only in memory
  public LayerSpaces(LongSupplier clock, @Nullable Path home) {
    this.clock = clock;
    this.cache = new UsageCache(home == null ? null : new UsageStore(home.resolve("looks")));
  }

  /// The usage of the layer in this file.
  public LayerSpace of(Path file) throws IOException {
    FileStat state = state(file);
    LayerSpace known = state == null ? null : cache.get(file, state);
    return known != null ? known : cache.put(read(file, state));
  }

  /// Like [#of], but returns null instead of opening the file.
  @Nullable LayerSpace cached(Path file) {
    FileStat state = state(file);
    return state == null ? null : cache.get(file, state);
  }

  /// The ranges that a layer maps. They may be newer than `layer`.
  LayerRuns runs(LayerSpace layer) throws IOException {
    LayerRuns known = layer.loadedRuns != null ? layer.loadedRuns : cache.runs(layer);
    if (known != null) {
      return known;
    }
    LayerSpace again = read(layer.file, state(layer.file));
    cache.put(again);
    return Objects.requireNonNull(again.loadedRuns);
  }

  /// Caches figures that depend on several layers, until one of them or a parameter changes.
  ///
  /// @param name the first layer keeps one result for each name
  long[] derived(
      String name, List<LayerSpace> layers, long[] parameters, Problems.Body<long[]> compute)
      throws IOException {
    if (layers.stream().anyMatch(layer -> layer.state == null)) {
      return compute.run();
    }
    UUID key = UsageStore.key(layers, parameters);
    long[] values = cache.derived(layers.getFirst(), name, key);
    if (values == null) {
      values = compute.run();
      cache.putDerived(layers, name, new UsageCache.Derived(key, values));
    }
    return values;
  }

  /// Saves the cache for the next command.
  public void close() {
    cache.save();
  }

  /// The file status that validates a cache entry, or null if it cannot reliably detect changes.
  private @Nullable FileStat state(Path file) {
    try {
      FileStat state = FileStat.of(file);
      boolean settled = state.changed() / MILLI + SETTLED < clock.getAsLong();
      return settled && state.isRegularFile() ? state : null;
    } catch (SystemCallException _) {
      // Opening the file reports the error.
      return null;
    }
  }

  private LayerSpace read(Path file, @Nullable FileStat before) throws IOException {
    return ConcurrentReadRetry.steady(() -> readOnce(file, before));
  }

  private LayerSpace readOnce(Path file, @Nullable FileStat before) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openWhole(file)) {
      // Each table is read once.
      layer.boundCache(1 << 20);
      List<Inside> inside = new ArrayList<>();
      for (InternalSnapshot one : layer.snapshots().list()) {
        Layer view = layer.snapshots().view(one);
        inside.add(
            new Inside(
                one.name(), view.size(), LayerRuns.covers(view), FileFacts.space(layer, one)));
      }
      LayerRuns runs = new LayerRuns();
      long data = DataCounter.count(layer, (extent, bytes) -> runs.add(layer, extent, bytes));
      LayerUsage usage = Qcow2Space.estimate(layer);
      return new LayerSpace(
          file,
          before != null && before.equals(state(file)) ? before : null,
          layer.identity().map(VarveIdentity::layerId).orElse(null),
          layer.identity().filter(own -> own.role() != VarveIdentity.Role.ACTIVE).isPresent(),
          layer.isWorkedWith(),
          layer.size(),
          runs.hidingAfter(layer.size()),
          new SpaceView(data, usage.indexBytes(), usage.fileBytes(), usage.allocatedBytes()),
          inside);
    }
  }
}
