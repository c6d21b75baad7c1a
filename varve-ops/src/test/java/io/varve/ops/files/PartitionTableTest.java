// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import static org.assertj.core.api.Assertions.assertThat;

import io.varve.ops.files.PartitionTable.Partition;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PartitionTableTest {
  private final ByteBuffer disk = ByteBuffer.allocate(1 << 20).order(ByteOrder.LITTLE_ENDIAN);

  private PartitionTable table() throws IOException {
    return PartitionTable.read(
        new DiskReader(
            disk.capacity(),
            (offset, into) -> into.put(disk.slice((int) offset, into.remaining()))));
  }

  private void entry(int record, int slot, int type, int sector) {
    int at = record + 446 + 16 * (slot - 1);
    disk.put(at + 4, (byte) type).putInt(at + 8, sector).putShort(record + 510, (short) 0xaa55);
  }

  private void ext(int start) {
    disk.putShort(start + 1080, (short) 0xef53);
  }

  private void gpt(int sector) {
    entry(0, 1, 0xee, 1);
    disk.put(sector, "EFI PART".getBytes(StandardCharsets.US_ASCII));
    disk.putLong(sector + 72, 2).putInt(sector + 80, 128).putInt(sector + 84, 128);
  }

  private List<Integer> chosen(@Nullable Integer number) throws IOException {
    return new VolumeChoice(number, null)
        .candidates(table().partitions()).stream().map(Partition::slot).toList();
  }

  @Test
  void aDiskWithoutATableIsOnePartition() throws IOException {
    ext(0);
    assertThat(table().partitions()).containsExactly(new Partition(1, 0, 0, false, Content.EXT));
  }

  @ParameterizedTest
  @ValueSource(ints = {512, 4096})
  void gptPartitionsAreNumberedWithoutGaps(int sector) throws IOException {
    gpt(sector);
    disk.putLong(2 * sector, 1).putLong(2 * sector + 32, 64);
    disk.putLong(2 * sector + 14 * 128, 1).putLong(2 * sector + 14 * 128 + 32, 200);
    ext(200 * sector);
    assertThat(table().sectorSize()).isEqualTo(sector);
    assertThat(table().partitions())
        .containsExactly(
            new Partition(1, 1, 64L * sector, false, Content.UNKNOWN),
            new Partition(2, 15, 200L * sector, false, Content.EXT));
    assertThat(chosen(2)).containsExactly(15);
    assertThat(chosen(15)).containsExactly(15);
    assertThat(chosen(1)).isEmpty();
  }

  @ParameterizedTest
  @ValueSource(ints = {512, 4096})
  void logicalPartitionsCountFromFive(int sector) throws IOException {
    entry(0, 1, 0x05, 10);
    entry(0, 3, 0x83, 200);
    entry(10 * sector, 1, 0x83, 2);
    entry(10 * sector, 2, 0x05, 30);
    entry(40 * sector, 1, 0x83, 4);
    List.of(12, 44, 200).forEach(start -> ext(start * sector));
    assertThat(table().partitions())
        .containsExactly(
            new Partition(2, 3, 200L * sector, false, Content.EXT),
            new Partition(5, 5, 12L * sector, true, Content.EXT),
            new Partition(6, 6, 44L * sector, true, Content.EXT));
    assertThat(table().problems()).isEmpty();
    assertThat(chosen(null)).as("the only primary ext partition").containsExactly(3);
  }

  @Test
  void aLoopOfExtendedBootRecordsIsReported() throws IOException {
    entry(0, 1, 0x0f, 10);
    entry(10 * 512, 1, 0x83, 2);
    entry(10 * 512, 2, 0x05, 0);
    assertThat(table().partitions()).hasSize(1);
    assertThat(table().problems()).singleElement().asString().contains("extended partition");
  }

  @ParameterizedTest
  @ValueSource(longs = {2048, Long.MAX_VALUE, -1})
  void aPartitionOutsideTheDiskIsReported(long sector) throws IOException {
    gpt(512);
    disk.putLong(1024, 1).putLong(1024 + 32, sector);
    assertThat(table().problems()).containsExactly("partition 1 starts beyond the end of the disk");
  }
}
