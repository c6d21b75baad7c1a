// SPDX-License-Identifier: Apache-2.0
package io.varve.backup.restic;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.backup.store.DirectoryStore;
import io.varve.backup.store.ObjectStore;
import io.varve.image.threads.Throttle;
import io.varve.testkit.MemoryFolder;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.BiFunction;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// A pack has three blobs. The first is intact, the second is damaged and has another copy, and the
/// third is damaged in some tests.
class PackRepairTest {
  private static final List<byte[]> BLOBS = List.of(new byte[] {1}, new byte[] {2}, new byte[] {3});
  private static final int STORED = 1 + Key.OVERHEAD;

  @TempDir(factory = MemoryFolder.class)
  Path folder;

  private final Key key = Key.generate();
  private DirectoryStore store;
  private Id pack;

  private ResticRepository open(ObjectStore objects) {
    return new ResticRepository(objects, key, "test", new FileCache(null, Assertions::fail));
  }

  private SharedLock lock() {
    return SharedLock.acquire(open(store), InstantSource.system(), "host", Assertions::fail);
  }

  private void write(List<byte[]> blobs) {
    try (SharedLock lock = lock();
        BlobWriter writer = new BlobWriter(open(store), new BlobIndex(), lock, () -> {})) {
      blobs.forEach(blob -> writer.add(blob, _ -> {}));
      writer.drain();
      writer.flush();
    }
  }

  private void create(String name) {
    store = new DirectoryStore(folder.resolve(name), Throttle.NONE);
    store.prepare();
    write(BLOBS);
    pack = open(store).list("data").keySet().iterator().next();
    flip(1);
    write(BLOBS.subList(1, 2));
  }

  private void flip(int blob) {
    byte[] content = store.get(ResticRepository.packKey(pack));
    content[blob * STORED] ^= 1;
    store.put(ResticRepository.packKey(pack), content);
  }

  private boolean repair(ObjectStore through) {
    try (SharedLock lock = lock()) {
      return new PackRepair(open(through), lock, () -> {}).run(Set.of(pack));
    }
  }

  private List<Id> entriesOfThePack() {
    List<Blob> all = new ArrayList<>();
    open(store).scanIndex(open(store).list(ResticRepository.INDEX), all::add, Assertions::fail);
    return all.stream().filter(blob -> blob.pack().equals(pack)).map(Blob::id).toList();
  }

  private void assertAllAreReadable() {
    BlobReader reader = new BlobReader(open(store), null, _ -> {});
    BLOBS.forEach(blob -> assertThat(reader.read(Id.of(blob))).isEqualTo(blob));
  }

  /// Passes each change to a filter, which may fail or replace its content.
  private ObjectStore filtered(BiFunction<String, ByteBuffer, ByteBuffer> filter) {
    return new ObjectStore() {
      @Override
      public Map<String, Long> list(String directory) {
        return store.list(directory);
      }

      @Override
      public byte[] get(String name, long offset, int length) {
        return store.get(name, offset, length);
      }

      @Override
      public void put(String name, ByteBuffer content) {
        store.put(name, filter.apply(name, content));
      }

      @Override
      public void delete(String name) {
        var _ = filter.apply(name, null);
        store.delete(name);
      }

      @Override
      public void close() {}
    };
  }

  @Test
  void anInterruptionAtAnyChangeLosesNothingAndTheNextRunFinishes() {
    for (int stop = 0; stop < 4; stop++) {
      create("r" + stop);
      AtomicInteger left = new AtomicInteger(stop);
      assertThatThrownBy(() ->
              repair(
                  filtered((_, content) -> {
                    if (left.getAndDecrement() <= 0) {
                      throw new CancellationException();
                    }
                    return content;
                  })))
          .isInstanceOf(CancellationException.class);
      assertAllAreReadable();

      assertThat(repair(store)).isTrue();
      assertThat(entriesOfThePack()).isEmpty();
      assertAllAreReadable();
    }
  }

  @Test
  void theOnlyCopyOfADamagedBlobStays() {
    create("r");
    flip(2);

    assertThat(repair(store)).isTrue();

    assertThat(entriesOfThePack()).containsExactly(Id.of(BLOBS.getLast()));
    flip(2);
    assertAllAreReadable();
  }

  @Test
  void aCopyThatTheDriveDamagesReplacesNothing() {
    create("r");

    repair(
        filtered((name, content) ->
            content == null || !name.startsWith("data/")
                ? content
                : ByteBuffer.allocate(content.remaining())));

    assertThat(entriesOfThePack()).hasSize(2);
    assertAllAreReadable();
  }

  @Test
  void itWaitsForAnotherLockUnlessThatIsStale() {
    create("r");
    try (SharedLock _ = lock()) {
      assertThat(repair(store)).isFalse();
    }
    assertThat(entriesOfThePack()).hasSize(3);

    InstantSource earlier = InstantSource.offset(InstantSource.system(), Duration.ofHours(-1));
    try (SharedLock _ = SharedLock.acquire(open(store), earlier, "other", Assertions::fail)) {
      assertThat(repair(store)).isTrue();
    }
  }
}
