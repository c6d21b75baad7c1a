// SPDX-License-Identifier: Apache-2.0
package io.varve.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.varve.backup.restic.Id;
import io.varve.backup.restic.Tree;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ChunkListTest {
  private static final int SPARSE = 512 << 10;

  @ParameterizedTest
  @ValueSource(ints = {256 << 10, SPARSE, 1 << 20})
  @Tag("slow")
  void everyPatternOfHolesSurvivesTheTree(int chunkSize) {
    Map<Integer, Id> zeros = new HashMap<>();
    for (int tail : List.of(512, chunkSize / 2, chunkSize)) {
      for (int pattern = 0; pattern < 16; pattern++) {
        ChunkList list = new ChunkList(3L * chunkSize + tail, chunkSize);
        for (int chunk = 0; chunk < 4; chunk++) {
          list.set(chunk, (pattern >> chunk & 1) == 0 ? null : new Id(1, 2, 3, chunk));
        }
        Tree.File file =
            list.toFile(length -> zeros.computeIfAbsent(length, _ -> Id.of(new byte[length])));
        ChunkList read = ChunkList.of(disk(list), new Tree(Map.of("vda.raw", file)));
        for (int chunk = 0; chunk < 4; chunk++) {
          assertThat(read.get(chunk)).isEqualTo(list.get(chunk));
        }
        if (pattern == 0) {
          assertThat(file.blob(0)).isEqualTo(zeros.get(SPARSE));
        }
      }
    }
  }

  /// Equal backups are recognized by their blobs, so the layout of holes must not change.
  @ParameterizedTest
  @ValueSource(ints = {256 << 10, SPARSE, 2 << 20})
  void holesHaveTheLayoutOfEarlierReleases(int chunkSize) {
    for (int tail : List.of(512, chunkSize / 2, chunkSize)) {
      for (int pattern = 0; pattern < 64; pattern++) {
        ChunkList list = new ChunkList(5L * chunkSize + tail, chunkSize);
        for (int chunk = 0; chunk < list.count(); chunk++) {
          list.set(chunk, (pattern >> chunk & 1) == 0 ? null : new Id(1, 2, 3, chunk));
        }

        Tree.File file = list.toFile(ChunkListTest::hole);

        assertThat(IntStream.range(0, file.blobs()).mapToObj(file::blob))
            .isEqualTo(chunkByChunk(list));
      }
    }
  }

  private static Id hole(int length) {
    return new Id(9, 9, 9, length);
  }

  private static List<Id> chunkByChunk(ChunkList list) {
    List<Id> blobs = new ArrayList<>();
    int size = list.chunkSize();
    for (int chunk = 0; chunk < list.count(); chunk++) {
      if (list.get(chunk) != null) {
        blobs.add(list.get(chunk));
      } else if (size < SPARSE
          && list.start(chunk) + SPARSE <= list.size()
          && list.get(chunk + 1) == null) {
        blobs.add(hole(SPARSE));
        chunk++;
      } else if (size > SPARSE && list.length(chunk) == size && !blobs.contains(hole(SPARSE))) {
        blobs.addAll(Collections.nCopies(size / SPARSE, hole(SPARSE)));
      } else {
        blobs.add(hole(list.length(chunk)));
      }
    }
    return blobs;
  }

  @Test
  void aFileWithTooManyHolesIsRejected() {
    ChunkList list = new ChunkList(4 << 20, 1 << 20);
    Tree.FileBuilder file = new Tree.FileBuilder();
    file.add(ChunkList.zeros(1 << 20), 5);
    Tree tree = new Tree(Map.of("vda.raw", file.build(list.size())));
    assertThatThrownBy(() -> ChunkList.of(disk(list), tree)).hasMessageContaining("another size");
  }

  @Test
  void aFileWithTooFewChunksIsNotPaddedWithZeros() {
    ChunkList list = new ChunkList(4 << 20, 1 << 20);
    Tree.FileBuilder file = new Tree.FileBuilder();
    file.add(new Id(1, 2, 3, 4));
    Tree tree = new Tree(Map.of("vda.raw", file.build(list.size())));
    assertThatThrownBy(() -> ChunkList.of(disk(list), tree)).hasMessageContaining("another size");
  }

  @Test
  void theLargestDiskFitsIntoAFileOfTheTree() {
    ChunkList list = new ChunkList(32L << 40, ChunkList.chunkSizeFor(32L << 40));

    assertThat((long) list.toFile(length -> new Id(1, 2, 3, length)).blobs())
        .isLessThanOrEqualTo(ChunkList.maxBlobs(list.size(), list.chunkSize()))
        .isLessThanOrEqualTo(Tree.MAX_BLOBS);
  }

  @Test
  void largeDisksGetLargerChunks() {
    assertThat(ChunkList.chunkSizeFor(256L << 30)).isEqualTo(256 << 10);
    assertThat(ChunkList.chunkSizeFor((256L << 30) + 512)).isEqualTo(SPARSE);
    assertThatThrownBy(() -> ChunkList.chunkSizeFor(33L << 40)).hasMessageContaining("32 TiB");
  }

  private static Manifest.Disk disk(ChunkList list) {
    UUID id = new UUID(1, 1);
    return new Manifest.Disk(
        "shop",
        "vda.raw",
        id,
        0,
        list.chunkSize(),
        Manifest.portable(id, id, "s", Instant.EPOCH, list.size(), ""),
        List.of(),
        false);
  }
}
