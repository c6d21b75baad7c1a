// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import io.varve.backup.store.ObjectStore;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// Reads and verifies blobs. It needs no lock: if a prune has moved a blob, it reloads the index.
/// Thread-safe.

public final class BlobReader {
  /// Blobs this close to each other are read with one request.
  private static final int LARGEST_GAP = 256 << 10;

  private final ResticRepository repository;
  private final Consumer<String> warnings;
  private final BiConsumer<String, Set<Id>> damage;
  private @Nullable BlobIndex index;
  private Map<Id, Long> indexFiles = Map.of();

  /// @param index null to load it on first use
  public BlobReader(
      ResticRepository repository, @Nullable BlobIndex index, Consumer<String> warnings) {
    this(repository, index, warnings, (_, _) -> {});
  }

  /// @param damage receives the reason why a blob cannot be read, and the packs with damaged copies
  public BlobReader(
      ResticRepository repository,
      @Nullable BlobIndex index,
      Consumer<String> warnings,
      BiConsumer<String, Set<Id>> damage) {
    this.damage = damage;
    this.repository = repository;
    this.index = index;
    this.warnings = warnings;
  }

  private synchronized BlobIndex index() {
    BlobIndex loaded = index;
    return loaded == null ? reload() : loaded;
  }

  /// Does nothing if the same index files still exist.
  private synchronized BlobIndex reload() {
    Map<Id, Long> files = repository.list(ResticRepository.INDEX);
    BlobIndex loaded = index;
    if (loaded == null || !files.equals(indexFiles)) {
      loaded = repository.readIndex(files, _ -> true, warnings);
      index = loaded;
      indexFiles = files;
    }
    return loaded;
  }

  /// Reads a data blob.
  ///
  /// @throws DamagedException if no pack has an intact copy
  public byte[] read(Id id) {
    return read(id, false, (blob, stored) -> repository.decode(blob, stored, 0));
  }

  /// Reads those files of a tree that have one of these names.
  ///
  /// @throws DamagedException if no pack has an intact copy, or if it is not a tree
  public Tree readTree(Id id, Set<String> names) {
    return read(id, true, (blob, stored) -> repository.decodeTree(blob, stored, names));
  }

  /// @param decoder returns null for a damaged copy
  private <T> T read(Id id, boolean tree, BiFunction<Blob, byte[], @Nullable T> decoder) {
    BlobIndex current = index();
    Set<Id> damaged = new HashSet<>();
    while (true) {
      String problem = "blob %s is in no index".formatted(id.abbreviated());
      for (Blob blob : current.find(id, tree)) {
        byte[] stored =
            repository
                .store()
                .get(ResticRepository.packKey(blob.pack()), blob.offset(), blob.length());
        T plain = stored == null ? null : decoder.apply(blob, stored);
        if (plain != null) {
          return plain;
        }
        problem = "pack %s is %s".formatted(blob.pack(), stored == null ? "missing" : "damaged");
        if (stored != null) {
          damaged.add(blob.pack());
        }
      }
      BlobIndex reloaded = reload();
      if (reloaded == current) {
        damage.accept(problem, damaged);
        throw repository.damaged(problem);
      }
      current = reloaded;
    }
  }

  public boolean isIndexed(Id data) {
    return index().contains(data, false);
  }

  /// Reads data blobs with few requests. It leaves out those that it does not find intact at their
  /// first place; [#read] finds another copy or names the cause.
  public Map<Id, byte[]> readAvailable(Collection<Id> ids) {
    BlobIndex current = index();
    Map<Id, List<Blob>> byPack = new LinkedHashMap<>();
    for (Id id : new LinkedHashSet<>(ids)) {
      current.find(id, false).stream()
          .findFirst()
          .ifPresent(blob -> byPack.computeIfAbsent(blob.pack(), _ -> new ArrayList<>()).add(blob));
    }
    Map<Id, byte[]> found = new HashMap<>();
    for (List<Blob> blobs : byPack.values()) {
      blobs.sort(Comparator.comparingLong(Blob::offset));
      int start = 0;
      for (int i = 1; i <= blobs.size(); i++) {
        if (i == blobs.size()
            || blobs.get(i).offset() > blobs.get(i - 1).end() + LARGEST_GAP
            || blobs.get(i).end() - blobs.get(start).offset() > ObjectStore.LARGEST_OBJECT) {
          readRun(blobs.subList(start, i), found);
          start = i;
        }
      }
    }
    return found;
  }

  private void readRun(List<Blob> run, Map<Id, byte[]> found) {
    Blob first = run.getFirst();
    byte[] stored =
        repository
            .store()
            .get(
                ResticRepository.packKey(first.pack()),
                first.offset(),
                Math.toIntExact(run.getLast().end() - first.offset()));
    for (Blob blob : run) {
      byte[] plain =
          stored == null
              ? null
              : repository.decode(blob, stored, (int) (blob.offset() - first.offset()));
      if (plain != null) {
        found.put(blob.id(), plain);
      }
    }
  }
}
