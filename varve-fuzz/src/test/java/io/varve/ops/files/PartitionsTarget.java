// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.varve.fuzz.FuzzTarget;
import io.varve.fuzz.Seed;
import io.varve.fuzz.SparseFiles;
import io.varve.fuzz.Trial;
import io.varve.image.storage.Storage;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.List;
import java.util.Objects;

/// A guest's disk with a GPT or an MBR, as [SparseFiles].
public final class PartitionsTarget implements FuzzTarget {
  @Override
  public List<Seed> seeds() {
    return List.of(
        Seed.valid("mbr", mbr(512)),
        Seed.valid("mbr-4k", mbr(4096)),
        Seed.valid("gpt", gpt(512)),
        Seed.valid("gpt-4k", gpt(4096)));
  }

  /// A disk with an XFS signature in sector 8.
  private static ByteBuffer disk(int sector) {
    ByteBuffer disk = ByteBuffer.allocate(64 * sector).order(ByteOrder.LITTLE_ENDIAN);
    return disk.put(8 * sector, "XFSB".getBytes(UTF_8));
  }

  private static byte[] encode(ByteBuffer disk) {
    byte[] bytes = new byte[disk.capacity()];
    disk.get(0, bytes);
    return SparseFiles.encode(bytes);
  }

  private static void entry(ByteBuffer disk, int record, int index, int type, int first) {
    int at = record + 446 + 16 * index;
    disk.put(at + 4, (byte) type).putInt(at + 8, first).putInt(at + 12, 4);
    disk.putShort(record + 510, (short) 0xaa55);
  }

  private static byte[] mbr(int sector) {
    ByteBuffer disk = disk(sector);
    entry(disk, 0, 0, 0x83, 8);
    entry(disk, 0, 1, 0x05, 16);
    entry(disk, 16 * sector, 0, 0x83, 1);
    entry(disk, 16 * sector, 1, 0x05, 8);
    entry(disk, 24 * sector, 0, 0x8e, 1);
    return encode(disk);
  }

  private static byte[] gpt(int sector) {
    ByteBuffer disk = disk(sector);
    entry(disk, 0, 0, 0xee, 1);
    disk.put(sector, "EFI PART".getBytes(UTF_8));
    disk.position(sector + 72).putLong(2).putInt(4).putInt(128);
    disk.putLong(2 * sector, 1).putLong(2 * sector + 32, 8);
    disk.putLong(2 * sector + 256, 1).putLong(2 * sector + 288, 16);
    return encode(disk);
  }

  @Override
  public void run(byte[] input, Trial trial) throws IOException {
    Storage disk = SparseFiles.decode(input).getFirst();
    long size = disk.size();
    PartitionTable table =
        PartitionTable.read(
            new DiskReader(
                size,
                (offset, into) -> {
                  Objects.checkFromIndexSize(offset, into.remaining(), size);
                  disk.read(offset, into);
                }));
    table.problems().forEach(trial::refused);
    for (PartitionTable.Partition partition : table.partitions()) {
      Objects.checkFromToIndex(0, partition.start(), size);
    }
    if (table.partitions().getFirst().slot() == 0) {
      trial.refused("it has no partition table");
    }
  }
}
