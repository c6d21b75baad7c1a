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
import java.util.function.IntFunction;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/// Reads and verifies blobs. It keeps only the index entries that it may need: a new reader those
/// of the trees, and one from [#forFiles] those of some files.
///
/// It needs no lock: if a prune has moved a blob, it reloads the index. Thread-safe.
public final class BlobReader {
  /// Blobs this close to each other are read with one request.
  private static final int LARGEST_GAP = 256 << 10;

  /// An index up to this size is kept whole, so that [#forFiles] need not read it again.
  private static final int SMALL_INDEX = 1 << 16;

  private final ResticRepository repository;
  private final Predicate<Blob> wanted;
  private final Consumer<String> warnings;
  private final BiConsumer<String, Set<Id>> damage;
  private @Nullable BlobIndex index;
  private Map<Id, Long> indexFiles = Map.of();
  private boolean complete;

  /// @param trees their entries; null to load them on first use
  public BlobReader(
      ResticRepository repository, @Nullable BlobIndex trees, Consumer<String> warnings) {
    this(repository, Blob::tree, warnings, (_, _) -> {});
    this.index = trees;
  }

  /// @param damage receives the reason why a blob cannot be read, and the packs with damaged copies
  public BlobReader(
      ResticRepository repository, Consumer<String> warnings, BiConsumer<String, Set<Id>> damage) {
    this(repository, Blob::tree, warnings, damage);
  }

  private BlobReader(
      ResticRepository repository,
      Predicate<Blob> wanted,
      Consumer<String> warnings,
      BiConsumer<String, Set<Id>> damage) {
    this.repository = repository;
    this.wanted = wanted;
    this.warnings = warnings;
    this.damage = damage;
  }

  /// A reader for the data of these files.
  public synchronized BlobReader forFiles(Collection<Tree.File> files) {
    IdSet ids = new IdSet();
    files.forEach(file -> file.forEachDistinct(ids::add));
    // This reader has reported the damaged index files.
    Consumer<String> report = index == null ? warnings : _ -> {};
    BlobReader reader = new BlobReader(repository, blob -> ids.contains(blob.id()), report, damage);
    if (complete) {
      reader.index = index;
      reader.indexFiles = indexFiles;
    }
    return reader;
  }

  private synchronized BlobIndex index() {
    BlobIndex loaded = index;
    return loaded == null ? reload() : loaded;
  }

  /// Does nothing if the same index files still exist.
  private synchronized BlobIndex reload() {
    Map<Id, Long> files = repository.list(ResticRepository.INDEX);
    BlobIndex loaded = index;
    if (loaded != null && files.equals(indexFiles)) {
      return loaded;
    }
    BlobIndex selected = new BlobIndex();
    repository.scanIndex(
        files,
        blob -> {
          if (selected.size() < SMALL_INDEX || wanted.test(blob)) {
            selected.add(blob);
          }
        },
        warnings);
    index = selected;
    indexFiles = files;
    complete = selected.size() < SMALL_INDEX;
    return selected;
  }

  /// Reads a data blob.
  ///
  /// @throws DamagedException if no pack has an intact copy
  public byte[] read(Id id) {
    try (BlobDecoder decoder = new BlobDecoder(repository.key())) {
      return read(id, false, (blob, stored) -> decoder.decode(blob, stored, 0));
    }
  }

  /// Reads those files of a tree that have one of these names.
  ///
  /// @throws DamagedException if no pack has an intact copy, or if it is not a tree
  public Tree readTree(Id id, Set<String> names) {
    try (BlobDecoder decoder = new BlobDecoder(repository.key())) {
      return repository.parse(
          "tree " + id.abbreviated(),
          () -> read(id, true, (blob, stored) -> decoder.decodeTree(blob, stored, names)));
    }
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
    return readAvailable(ids, byte[]::new);
  }

  /// @param arrays returns an array of the given length for a blob, with any contents
  public Map<Id, byte[]> readAvailable(Collection<Id> ids, IntFunction<byte[]> arrays) {
    BlobIndex current = index();
    Map<Id, List<Blob>> byPack = new LinkedHashMap<>();
    for (Id id : new LinkedHashSet<>(ids)) {
      current.find(id, false).stream()
          .findFirst()
          .ifPresent(blob -> byPack.computeIfAbsent(blob.pack(), _ -> new ArrayList<>()).add(blob));
    }
    Map<Id, byte[]> found = new HashMap<>();
    try (BlobDecoder decoder = new BlobDecoder(repository.key(), arrays)) {
      byPack.values().forEach(blobs -> runs(blobs).forEach(run -> readRun(run, decoder, found)));
    }
    return found;
  }

  /// Divides blobs of one pack into those that one request reads.
  static List<List<Blob>> runs(List<Blob> inPack) {
    List<Blob> blobs = inPack.stream().sorted(Comparator.comparingLong(Blob::offset)).toList();
    List<List<Blob>> runs = new ArrayList<>();
    int start = 0;
    for (int i = 1; i <= blobs.size(); i++) {
      if (i == blobs.size()
          || blobs.get(i).offset() > blobs.get(i - 1).end() + LARGEST_GAP
          || blobs.get(i).end() - blobs.get(start).offset() > ObjectStore.LARGEST_OBJECT) {
        runs.add(blobs.subList(start, i));
        start = i;
      }
    }
    return runs;
  }

  private void readRun(List<Blob> run, BlobDecoder decoder, Map<Id, byte[]> found) {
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
              : decoder.decode(blob, stored, (int) (blob.offset() - first.offset()));
      if (plain != null) {
        found.put(blob.id(), plain);
      }
    }
  }
}
