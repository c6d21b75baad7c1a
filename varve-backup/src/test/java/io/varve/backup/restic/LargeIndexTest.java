// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.backup.store.DirectoryStore;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.image.threads.Throttle;
import io.varve.testkit.MemoryFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// An index with more entries than a reader keeps.
class LargeIndexTest {
  private static final int FOREIGN = 70_000;
  private static final Id PACK = new Id(9, 9, 9, 9);
  private static final byte[] DATA = {1, 2, 3};

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private ResticRepository repository;
  private Id tree;

  @BeforeEach
  void create() throws IOException {
    DirectoryStore store = new DirectoryStore(folder, Throttle.NONE);
    store.prepare();
    repository =
        new ResticRepository(store, Key.generate(), "test", new FileCache(null, Assertions::fail));
    store.put(ResticRepository.packKey(PACK), new byte[100]);
    List<Blob> blobs =
        IntStream.range(0, FOREIGN)
            .mapToObj(each -> new Blob(foreign(each), false, PACK, 0, 100, 0))
            .toList();
    repository.write(ResticRepository.INDEX, IndexFile.encode(List.of(blobs)));
    tree = store(DATA, new BlobIndex());
  }

  private static Id foreign(int number) {
    return new Id(number, 0, 0, 1);
  }

  private Id store(byte[] data, KnownBlobs known) throws IOException {
    try (SharedLock lock =
            SharedLock.acquire(repository, InstantSource.system(), "host", Assertions::fail);
        BlobWriter writer = new BlobWriter(repository, known, lock, () -> {})) {
      writer.add(data, _ -> {});
      Tree.FileBuilder file = new Tree.FileBuilder();
      file.add(Id.of(data));
      return writer.finish(new Tree(Map.of("f", file.build(data.length))), Instant.EPOCH);
    }
  }

  @Test
  void aReaderKeepsTheEntriesOfItsFiles() {
    BlobReader trees = new BlobReader(repository, null, _ -> {});
    BlobReader reader = trees.forFiles(trees.readTree(tree, Set.of("f")).files().values());

    assertThat(reader.read(Id.of(DATA))).isEqualTo(DATA);
    assertThat(reader.isIndexed(foreign(FOREIGN - 1))).isFalse();
  }

  private SharedIndex acquire(Set<Id> damaged) {
    return SharedIndex.acquire(repository, repository.listObjects(), damaged, Assertions::fail);
  }

  @Test
  void writersShareAnIndexWhileItsPacksAreIntact() throws IOException {
    byte[] added = {4};
    try (WriterIndex first =
        new WriterIndex(repository, repository.listObjects(), Set.of(), Assertions::fail)) {
      SharedIndex shared = acquire(Set.of());
      assertThat(IntStream.range(0, FOREIGN)).allMatch(it -> first.contains(foreign(it), false));
      ResticRepository.Listing older = repository.listObjects();
      store(added, first);
      assertThat(first.contains(Id.of(added), false)).isTrue();
      assertThat(shared.data.contains(Id.of(added))).isFalse();

      assertThat(acquire(Set.of())).isSameAs(shared);
      assertThat(shared.data.contains(Id.of(added))).isTrue();
      assertThat(SharedIndex.acquire(repository, older, Set.of(), Assertions::fail))
          .isSameAs(shared);

      repository.store().delete(ResticRepository.packKey(PACK));
      SharedIndex afterLoss = acquire(Set.of());
      assertThat(afterLoss.data.size()).isEqualTo(2);
      assertThat(acquire(repository.listObjects().packs().keySet()).data.size()).isZero();
      IntStream.range(0, 5).forEach(_ -> SharedIndex.release(repository));
    }
  }

  @Test
  void aHostWithTooLittleMemoryIsRefused() {
    FreeMemory.require(1, 0);
    assertThatThrownBy(() -> FreeMemory.require(5_000_000, Runtime.getRuntime().maxMemory()))
        .isInstanceOfSatisfying(
            RefusedException.class,
            refusal -> {
              assertThat(refusal.code()).isEqualTo(ProblemCode.OUT_OF_MEMORY);
              assertThat(refusal.cure()).contains("VARVE_JAVA_OPTS=-Xmx");
            });
  }
}
