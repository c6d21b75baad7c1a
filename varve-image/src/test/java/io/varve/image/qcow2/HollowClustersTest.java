// SPDX-License-Identifier: Apache-2.0
package io.varve.image.qcow2;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.image.qcow2.metadata.EntryTable;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.CountingStorage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HollowClustersTest {
  private static final int CLUSTER = 64 << 10;
  private static final int ENTRIES = CLUSTER / Long.BYTES;

  @TempDir Path folder;

  private CountingStorage table() throws IOException {
    CountingStorage file =
        new CountingStorage(FileStorage.create(folder.resolve("f"), LockMode.NONE));
    put(file, 0, 7);
    // What follows the table.
    put(file, ENTRIES, 9);
    return file;
  }

  private static void put(Storage file, int entry, long value) throws IOException {
    file.write(
        CLUSTER + (long) entry * Long.BYTES, ByteBuffer.allocate(Long.BYTES).putLong(0, value));
  }

  @Test
  void theHoleOfATableIsNotRead() throws IOException {
    try (CountingStorage file = table()) {
      EntryTable table = HollowClusters.table(file, CLUSTER, ENTRIES);

      assertThat(file.counters().snapshot().readBytes()).isEqualTo(HollowClusters.START);
      assertThat(table.size()).isEqualTo(ENTRIES);
      assertThat(table.get(0)).isEqualTo(7);
      assertThat(table.get(ENTRIES - 1)).isZero();
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {511, 512, 4000, ENTRIES - 1})
  void anEntryBehindAHoleIsFound(int entry) throws IOException {
    try (CountingStorage file = table()) {
      put(file, entry, 8);

      assertThat(HollowClusters.table(file, CLUSTER, ENTRIES).get(entry)).isEqualTo(8);
    }
  }
}
