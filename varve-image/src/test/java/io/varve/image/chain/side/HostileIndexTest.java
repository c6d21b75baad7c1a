// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/// Indexes with valid checksums and impossible content. A writer drops them.
class HostileIndexTest {
  private static final UUID ID = new UUID(1, 1);

  @TempDir Path folder;

  private FamilyMap family() {
    return new FamilyMap(folder, ID, folder);
  }

  private static LayerRecord layer(long root, long blocks) {
    return new LayerRecord(LayerRecord.LAYER, 0, -1, 0, 2, root, ID, 512, FileBinding.NONE, blocks);
  }

  private void assertDroppedByCompaction() throws IOException {
    try (FamilyMapWriter writer = FamilyMapWriter.open(family(), () -> new UUID(-1, 1))) {
      writer.collect();
      assertThat(writer.obsolete()).isTrue();
    }
  }

  @Test
  void aRecordCoversFarMoreBlocksThanExist() throws IOException {
    SideFiles.create(family(), ID, 16).close();
    try (RecordLog log = RecordLog.open(family().stores().open(family().recordsName(), true), ID)) {
      log.append(List.of(layer(0, SideWord.MAX_BLOCKS)));
    }

    assertDroppedByCompaction();
  }

  @Test
  void runsReferToRunsWithoutEnd() throws IOException {
    try (SideFiles files = SideFiles.create(family(), ID, 16)) {
      long word = 0;
      for (int i = 0; i < 20_000; i++) {
        ByteBuffer runs = ByteBuffer.allocate(BlockFile.BLOCK).putShort(0, (short) 1);
        PageCodec.putEntry(runs, 0, word);
        word = files.blocks().append(SideWord.RUNS, runs);
      }
      for (int level = 0; level < 2; level++) {
        word = files.blocks().append(new long[] {word});
      }
      files.append(List.of(layer(word, 0)));
    }

    assertDroppedByCompaction();
  }
}
