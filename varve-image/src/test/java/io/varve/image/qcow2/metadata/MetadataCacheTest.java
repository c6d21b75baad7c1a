// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2.metadata;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.storage.internal.CountingStorage;
import io.varve.image.storage.internal.MemoryStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/// How many reads it takes to look through tables of 64 KiB, in blocks of 4 KiB.
class MetadataCacheTest {
  private static final int CLUSTER = 64 << 10;
  private static final long BLOCK = MetadataCache.MAX_BLOCK;
  private static final int BLOCKS = CLUSTER / MetadataCache.MAX_BLOCK;

  private final CountingStorage storage = new CountingStorage(new MemoryStorage("tables"));

  @BeforeEach
  void numberAllWords() throws IOException {
    ByteBuffer words = ByteBuffer.allocate(4 * CLUSTER);
    while (words.hasRemaining()) {
      words.putLong(words.position());
    }
    storage.write(0, words.flip());
  }

  private MetadataCache cache(long bytes) {
    return new MetadataCache(storage, CLUSTER, bytes);
  }

  private void requireRight(MetadataCache cache, long at) throws IOException {
    assertThat(cache.get(at).word(at)).isEqualTo(at);
  }

  @Test
  void aTableThatIsReadFromEndToEndTakesTwoReads() throws IOException {
    MetadataCache cache = cache(1 << 20);
    for (int block = 0; block < BLOCKS; block++) {
      requireRight(cache, CLUSTER + block * BLOCK + 8);
    }
    assertThat(storage.counters().snapshot().reads()).isEqualTo(2);
    assertThat(storage.counters().snapshot().readBytes()).isEqualTo(CLUSTER);
  }

  @Test
  void readsElsewhereTakeNoMoreThanTheirBlock() throws IOException {
    MetadataCache cache = cache(1 << 20);
    for (int block = BLOCKS - 1; block >= 0; block--) {
      requireRight(cache, CLUSTER + block * BLOCK);
    }
    assertThat(storage.counters().snapshot().readBytes()).isEqualTo(CLUSTER);
    assertThat(storage.counters().snapshot().reads()).isEqualTo(BLOCKS);
  }

  @Test
  void nothingBehindTheTableIsRead() throws IOException {
    MetadataCache cache = cache(1 << 20);
    requireRight(cache, 2 * CLUSTER - 2 * BLOCK);
    requireRight(cache, 2 * CLUSTER - BLOCK);
    assertThat(storage.counters().snapshot().readBytes()).isEqualTo(2 * BLOCK);
  }

  @Test
  void aChangedBlockIsNotReadOver() throws IOException {
    MetadataCache cache = cache(1 << 20);
    cache.setWord(5 * BLOCK, -7, WriteStage.values()[0]);
    for (int block = 0; block < BLOCKS; block++) {
      cache.get(block * BLOCK);
    }
    assertThat(cache.get(5 * BLOCK).word(5 * BLOCK)).isEqualTo(-7);
  }

  /// Loads the blocks of a table that are not known to be empty.
  private static void scan(MetadataCache cache, long table) throws IOException {
    for (long at = table; at < table + CLUSTER; at += BLOCK) {
      if (cache.storedFrom(at, table + CLUSTER) == at) {
        cache.get(at);
      }
    }
  }

  @Test
  void emptyBlocksAreReadOnceEvenIfTheyExceedTheCache() throws IOException {
    int tables = 20;
    storage.write(0, ByteBuffer.allocate(tables * CLUSTER));
    MetadataCache cache = cache(4 * CLUSTER);
    for (int pass = 0; pass < 3; pass++) {
      for (long table = 0; table < tables; table++) {
        scan(cache, table * CLUSTER);
      }
    }
    assertThat(storage.counters().snapshot().readBytes()).isEqualTo((long) tables * CLUSTER);
  }

  @Test
  void aBlockIsNoLongerEmptyAfterAnyKindOfChange() throws IOException {
    storage.write(0, ByteBuffer.allocate(16 * CLUSTER));
    MetadataCache cache = cache(1 << 20);
    long[] words = {5 * BLOCK, 4 * CLUSTER + 5 * BLOCK, 8 * CLUSTER + 5 * BLOCK};
    for (long word : words) {
      scan(cache, word & -CLUSTER);
      assertThat(cache.storedFrom(word, word + BLOCK)).isEqualTo(word + BLOCK);
    }
    byte[] table = ByteBuffer.allocate(CLUSTER).putLong((int) (5 * BLOCK), 7).array();

    cache.setWord(words[0], 7, WriteStage.REFERENCES);
    cache.drop(4 * CLUSTER, CLUSTER);
    storage.write(4 * CLUSTER, ByteBuffer.wrap(table));
    storage.write(8 * CLUSTER, ByteBuffer.wrap(table));
    cache.add(8 * CLUSTER, table, false);

    for (long word : words) {
      // Reading ahead finds zeros in the file for the block that is only changed in the cache.
      scan(cache, word & -CLUSTER);
      assertThat(cache.storedFrom(word, word + BLOCK)).isEqualTo(word);
      assertThat(cache.get(word).word(word)).isEqualTo(7);
    }
  }

  @Test
  void aSmallCacheReadsNoMoreThanItKeeps() throws IOException {
    MetadataCache cache = cache(2 * BLOCK);
    for (int block = 0; block < BLOCKS; block++) {
      requireRight(cache, block * BLOCK);
    }
    assertThat(storage.counters().snapshot().readBytes()).isEqualTo(CLUSTER);
  }
}
