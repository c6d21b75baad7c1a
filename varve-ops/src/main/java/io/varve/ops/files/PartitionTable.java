// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// The partitions of a GPT or an MBR, with 512-byte or 4096-byte sectors. A disk without a table
/// has one partition that covers it.
///
/// @param problems parts of the table that could not be read
record PartitionTable(int sectorSize, List<Partition> partitions, List<String> problems) {
  /// @param number counts the used entries from 1; logical partitions count from 5
  /// @param slot the number that Linux gives it, or 0 for a whole disk. It differs from `number` if
  ///   the table has gaps.
  /// @param start offset in bytes
  record Partition(int number, int slot, long start, boolean logical, Content content) {}

  private static final long GPT_SIGNATURE = 0x5452415020494645L;
  private static final int MAX_ENTRIES = 1024;
  private static final int MBR_ENTRIES = 446;
  private static final int MBR_SIGNATURE = 510;
  private static final int PROTECTIVE = 0xee;
  private static final Set<Integer> EXTENDED = Set.of(0x05, 0x0f, 0x85);

  static PartitionTable read(DiskReader disk) throws IOException {
    PartitionTable table = find(disk);
    if (table.partitions.isEmpty()) {
      table.partitions.add(new Partition(1, 0, 0, false, Content.at(disk, 0)));
    }
    return table;
  }

  private static PartitionTable find(DiskReader disk) throws IOException {
    PartitionTable small = empty(512);
    PartitionTable large = empty(4096);
    for (PartitionTable table : List.of(small, large)) {
      if (disk.read(table.sectorSize, 8).getLong() == GPT_SIGNATURE) {
        table.readGpt(disk);
        return table;
      }
    }
    // An MBR does not record its sector size; the right one leads to signatures.
    small.readMbr(disk);
    if (!small.hasKnownContent()) {
      large.readMbr(disk);
    }
    return large.hasKnownContent() ? large : small;
  }

  private static PartitionTable empty(int sectorSize) {
    return new PartitionTable(sectorSize, new ArrayList<>(), new ArrayList<>());
  }

  private boolean hasKnownContent() {
    return partitions.stream().anyMatch(each -> each.content != Content.UNKNOWN);
  }

  private void readGpt(DiskReader disk) throws IOException {
    ByteBuffer header = disk.read(sectorSize, 92);
    long declared = Integer.toUnsignedLong(header.getInt(80));
    int count = (int) Math.min(declared, MAX_ENTRIES);
    int size = Math.clamp(header.getInt(84), 128, 4096);
    long start = offset(disk, header.getLong(72));
    if (count < declared || start + (long) count * size > disk.size()) {
      problems.add("the GPT is damaged; partitions may be missing");
    }
    ByteBuffer entries = disk.read(start, count * size);
    for (int i = 0; i < count; i++) {
      // An entry without a type GUID is unused.
      if ((entries.getLong(i * size) | entries.getLong(i * size + 8)) != 0) {
        add(disk, partitions.size() + 1, i + 1, entries.getLong(i * size + 32), false);
      }
    }
  }

  /// The entry of a partition; null without a GPT.
  @Nullable ByteBuffer gptEntry(DiskReader disk, Partition partition) throws IOException {
    ByteBuffer header = disk.read(sectorSize, 92);
    if (header.getLong(0) != GPT_SIGNATURE || partition.slot == 0) {
      return null;
    }
    long size = Math.clamp(header.getInt(84), 128, 4096);
    return disk.read(offset(disk, header.getLong(72)) + (partition.slot - 1) * size, 128);
  }

  private void readMbr(DiskReader disk) throws IOException {
    ByteBuffer mbr = disk.read(0, 512);
    if (!isMbr(mbr)) {
      return;
    }
    List<Long> extended = new ArrayList<>();
    int number = 0;
    for (int i = 0; i < 4; i++) {
      if (type(mbr, i) == PROTECTIVE) {
        problems.add("the GPT header is missing; partitions may be missing");
      } else if (EXTENDED.contains(type(mbr, i))) {
        number++;
        extended.add(firstSector(mbr, i));
      } else if (type(mbr, i) != 0) {
        add(disk, ++number, i + 1, firstSector(mbr, i), false);
      }
    }
    for (long first : extended) {
      readLogical(disk, first);
    }
  }

  /// Follows the list of extended boot records. A partition is relative to its record, and the next
  /// record is relative to the extended partition.
  private void readLogical(DiskReader disk, long extended) throws IOException {
    Set<Long> seen = new HashSet<>();
    for (long sector = extended; sector >= 0; ) {
      ByteBuffer record = disk.read(offset(disk, sector), 512);
      if (!hasSignature(record) || !seen.add(sector) || seen.size() > MAX_ENTRIES) {
        problems.add("the extended partition is damaged; logical partitions may be missing");
        return;
      }
      long next = -1;
      for (int i = 0; i < 4; i++) {
        if (EXTENDED.contains(type(record, i))) {
          next = extended + firstSector(record, i);
        } else if (type(record, i) != 0) {
          int number = 5 + (int) partitions.stream().filter(Partition::logical).count();
          add(disk, number, number, sector + firstSector(record, i), true);
        }
      }
      sector = next;
    }
  }

  private void add(DiskReader disk, int number, int slot, long sector, boolean logical)
      throws IOException {
    long start = offset(disk, sector);
    if (start == disk.size()) {
      problems.add("partition %d starts beyond the end of the disk".formatted(number));
    }
    partitions.add(new Partition(number, slot, start, logical, Content.at(disk, start)));
  }

  /// Returns the size of the disk for a sector outside it.
  private long offset(DiskReader disk, long sector) {
    return sector < 0 || sector >= disk.size() / sectorSize ? disk.size() : sector * sectorSize;
  }

  private static int type(ByteBuffer sector, int entry) {
    return sector.get(MBR_ENTRIES + 16 * entry + 4) & 0xff;
  }

  private static long firstSector(ByteBuffer sector, int entry) {
    return Integer.toUnsignedLong(sector.getInt(MBR_ENTRIES + 16 * entry + 8));
  }

  /// An NTFS boot sector has the same signature, but Windows puts text where the boot flags are.
  private static boolean isMbr(ByteBuffer sector) {
    for (int at = MBR_ENTRIES; at < MBR_SIGNATURE; at += 16) {
      if ((sector.get(at) & 0x7f) != 0) {
        return false;
      }
    }
    return hasSignature(sector);
  }

  private static boolean hasSignature(ByteBuffer sector) {
    return (sector.getShort(MBR_SIGNATURE) & 0xffff) == 0xaa55;
  }
}
