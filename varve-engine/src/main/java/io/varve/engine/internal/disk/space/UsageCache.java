// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.space;

import io.varve.engine.internal.disk.space.LayerSpaces.LayerSpace;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.ffi.FileStat;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Caches the usage of layers by the status of their files. The totals of all layers stay in
/// memory. Long lists of runs are kept apart, and only the most recently used ones stay.
///
/// Thread-safe.
final class UsageCache {
  private static final int MAX_INLINE_RUNS = 32;

  /// In longs: 32 MiB.
  private static final long MAX_RUNS_WEIGHT = 4L << 20;

  /// Reading a few layers below this size is cheaper than loading or saving a directory's entries.
  private static final long SMALL_FILE = 4L << 20;

  private static final int MISSES_BEFORE_LOAD = 4;
  private static final int CHANGES_BEFORE_SAVE = 16;

  /// A process that keeps running saves after this many changes, which also drops deleted layers.
  private static final int MAX_UNSAVED = 4096;

  /// @param key identifies all inputs of `values`
  @SuppressWarnings("ArrayRecordComponent") // Never compared or changed.
  record Derived(UUID key, long[] values) {}

  record Entry(LayerSpace space, Map<String, Derived> derived) {}

  private static final class Directory {
    private final Map<Path, Entry> entries = new HashMap<>();
    private boolean loaded;
    private int misses;
    private int changes;
    private boolean largeChange;
  }

  private final @Nullable UsageStore store;
  private final Map<Path, Directory> directories = new HashMap<>();
  private final LinkedHashMap<FileStat, LayerRuns> recentRuns =
      new LinkedHashMap<>(16, 0.75f, true);
  private long runsWeight;

  UsageCache(@Nullable UsageStore store) {
    this.store = store;
  }

  synchronized @Nullable LayerSpace get(Path file, FileStat state) {
    Directory directory = directoryOf(file);
    if (!directory.loaded
        && !directory.entries.containsKey(file)
        && (directory.misses++ >= MISSES_BEFORE_LOAD || state.size() >= SMALL_FILE)) {
      load(LayerFiles.folderOf(file), directory);
    }
    Entry entry = directory.entries.get(file);
    return entry != null && state.equals(entry.space.state()) ? entry.space : null;
  }

  /// Adds a layer that was just read, and returns it in its cached form.
  LayerSpace put(LayerSpace read) {
    FileStat state = read.state();
    if (state == null) {
      return read;
    }
    LayerRuns runs = Objects.requireNonNull(read.loadedRuns());
    if (runs.count() <= MAX_INLINE_RUNS) {
      return putEntry(read);
    }
    remember(state, runs);
    LayerSpace cached = putEntry(read.withoutRuns());
    if (store != null) {
      store.saveRuns(read, runs);
    }
    return cached;
  }

  private synchronized LayerSpace putEntry(LayerSpace space) {
    directoryOf(space.file()).entries.put(space.file(), new Entry(space, new HashMap<>()));
    changed(List.of(space));
    return space;
  }

  @Nullable LayerRuns runs(LayerSpace layer) {
    FileStat state = Objects.requireNonNull(layer.state());
    synchronized (this) {
      LayerRuns recent = recentRuns.get(state);
      if (recent != null) {
        return recent;
      }
    }
    LayerRuns stored = store == null ? null : store.loadRuns(layer);
    if (stored != null) {
      remember(state, stored);
    }
    return stored;
  }

  private synchronized void remember(FileStat state, LayerRuns runs) {
    if (recentRuns.putIfAbsent(state, runs) == null) {
      runsWeight += runs.weight();
    }
    while (runsWeight > MAX_RUNS_WEIGHT) {
      runsWeight -= recentRuns.pollFirstEntry().getValue().weight();
    }
  }

  synchronized long @Nullable [] derived(LayerSpace owner, String name, UUID key) {
    Entry entry = directoryOf(owner.file()).entries.get(owner.file());
    Derived known = entry == null ? null : entry.derived.get(name);
    return known != null && known.key.equals(key) ? known.values : null;
  }

  /// Stores a result with the first of the layers that it depends on.
  synchronized void putDerived(List<LayerSpace> layers, String name, Derived result) {
    Path file = layers.getFirst().file();
    Entry entry = directoryOf(file).entries.get(file);
    if (entry != null) {
      entry.derived.put(name, result);
      changed(layers);
    }
  }

  private void changed(List<LayerSpace> layers) {
    Path file = layers.getFirst().file();
    Directory directory = directoryOf(file);
    directory.largeChange |= layers.stream().anyMatch(UsageCache::isLarge);
    if (++directory.changes >= MAX_UNSAVED) {
      save(LayerFiles.folderOf(file), directory);
    }
  }

  private static boolean isLarge(LayerSpace layer) {
    return layer.loadedRuns() == null || layer.space().fileBytes() >= SMALL_FILE;
  }

  private Directory directoryOf(Path file) {
    return directories.computeIfAbsent(LayerFiles.folderOf(file), _ -> new Directory());
  }

  private void load(Path folder, Directory directory) {
    directory.loaded = true;
    for (Entry stored : store == null ? List.<Entry>of() : store.load(folder)) {
      Entry own = directory.entries.putIfAbsent(stored.space.file(), stored);
      if (own != null) {
        stored.derived.forEach(own.derived::putIfAbsent);
      }
    }
  }

  /// Saves the directories whose new entries were expensive to compute.
  synchronized void save() {
    directories.forEach((folder, directory) -> {
      if (directory.largeChange || directory.changes >= CHANGES_BEFORE_SAVE) {
        save(folder, directory);
      }
    });
  }

  private void save(Path folder, Directory directory) {
    // Keeps what other processes have saved meanwhile.
    load(folder, directory);
    directory.entries.keySet().removeIf(file -> !Files.exists(file));
    directory.changes = 0;
    directory.largeChange = false;
    if (store != null) {
      store.save(folder, directory.entries.values());
    }
  }
}
