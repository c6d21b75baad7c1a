// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.state;

import io.varve.engine.internal.store.pool.PoolDirectory;
import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;

/// The entries of a [StateFolder].
///
/// The folder is listed on each call. The records of complete states never change, so they are
/// cached: a host with a hundred VMs has thousands of them. Thread-safe.
///
/// @param complete oldest first
/// @param others the unfinished states, and the entries without a readable record
record StateListing(
    List<SavedVmState> complete, Map<String, SavedVmState> byName, List<Path> others) {
  static final Comparator<SavedVmState> OLDEST_FIRST =
      Comparator.comparingLong((SavedVmState state) -> state.record().takenMillis())
          .thenComparing(state -> state.record().id());

  private static final StateListing EMPTY = new StateListing(List.of(), Map.of(), List.of());
  private static final Map<Path, StateListing> LATEST = new ConcurrentHashMap<>();

  /// The result of the last [#read], without I/O.
  static StateListing latest(Path root) {
    return LATEST.getOrDefault(root, EMPTY);
  }

  static void invalidate(Path root) {
    LATEST.remove(root);
  }

  static StateListing read(Path root) throws IOException {
    StateListing before = latest(root);
    List<String> names = names(root);
    Map<String, SavedVmState> added = new HashMap<>();
    List<Path> others = new ArrayList<>();
    for (String name : names) {
      if (!before.byName.containsKey(name)) {
        SavedVmState state =
            name.endsWith(PoolDirectory.UNFINISHED) ? null : StateFolder.read(root.resolve(name));
        if (state == null) {
          others.add(root.resolve(name));
        } else {
          added.put(name, state);
        }
      }
    }
    int kept = names.size() - added.size() - others.size();
    if (added.isEmpty() && kept == before.byName.size()) {
      return new StateListing(before.complete, before.byName, others);
    }
    // The order of the map keeps the list nearly sorted.
    Map<String, SavedVmState> byName = new LinkedHashMap<>(before.byName);
    if (kept != byName.size()) {
      byName.keySet().retainAll(new HashSet<>(names));
    }
    added.entrySet().stream()
        .sorted(Map.Entry.comparingByValue(OLDEST_FIRST))
        .forEachOrdered(each -> byName.put(each.getKey(), each.getValue()));
    StateListing now =
        new StateListing(byName.values().stream().sorted(OLDEST_FIRST).toList(), byName, others);
    LATEST.compute(root, (_, _) -> byName.isEmpty() ? null : now);
    return now;
  }

  private static List<String> names(Path root) throws IOException {
    List<String> names = new ArrayList<>();
    if (Files.isDirectory(root)) {
      try (DirectoryStream<Path> entries = Files.newDirectoryStream(root)) {
        entries.forEach(entry -> names.add(String.valueOf(entry.getFileName())));
      } catch (DirectoryIteratorException e) {
        throw Objects.requireNonNull(e.getCause());
      }
    }
    return names;
  }

  /// States that are being written, or that a crashed process left.
  List<SavedVmState> unfinished() {
    return others.stream()
        .filter(StateListing::isUnfinished)
        .map(StateFolder::read)
        .flatMap(Stream::ofNullable)
        .sorted(OLDEST_FIRST)
        .toList();
  }

  /// The folders of complete states whose record is damaged, unreadable or of a newer version.
  List<Path> unreadable() {
    return others.stream()
        .filter(folder -> !isUnfinished(folder) && Files.isDirectory(folder))
        .filter(folder -> !Files.notExists(folder.resolve(SavedVmState.RECORD)))
        .sorted()
        .toList();
  }

  private static boolean isUnfinished(Path folder) {
    return folder.toString().endsWith(PoolDirectory.UNFINISHED);
  }
}
