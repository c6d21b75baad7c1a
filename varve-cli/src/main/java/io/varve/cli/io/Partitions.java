// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.io;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.List;

/// Where file systems begin on a disk: the partitions of a GPT, or of an MBR without extended ones;
/// else the disk as a whole.
public final class Partitions {
  private static final int SECTOR = 512;
  private static final long GPT = 0x5452415020494645L;
  private static final int MOST = 128;
  private static final int MBR_TABLE = 446;
  private static final int PROTECTIVE = 0xee;

  private Partitions() {}

  /// Reads a part of the disk.
  @FunctionalInterface
  public interface Reader {
    byte[] read(long offset, int length) throws IOException;
  }

  /// The offsets of their first bytes, in the order of the table.
  public static List<Long> starts(Reader disk) throws IOException {
    ByteBuffer first = little(disk.read(0, 2 * SECTOR));
    List<Long> starts = new ArrayList<>();
    if (first.getLong(SECTOR) == GPT) {
      long table = first.getLong(SECTOR + 72);
      int count = Math.clamp(first.getInt(SECTOR + 80), 0, MOST);
      int size = Math.clamp(first.getInt(SECTOR + 84), 128, 4096);
      ByteBuffer entries = little(disk.read(Math.multiplyExact(table, SECTOR), count * size));
      for (int i = 0; i < count; i++) {
        // An entry without a type is free.
        if ((entries.getLong(i * size) | entries.getLong(i * size + 8)) != 0) {
          starts.add(Math.multiplyExact(entries.getLong(i * size + 32), (long) SECTOR));
        }
      }
    } else if (isMbr(first)) {
      for (int at = MBR_TABLE; at < SECTOR - 2; at += 16) {
        int type = first.get(at + 4) & 0xff;
        if (type != 0 && type != PROTECTIVE) {
          starts.add((first.getInt(at + 8) & 0xffffffffL) * SECTOR);
        }
      }
    }
    return starts.isEmpty() ? List.of(0L) : starts;
  }

  /// The boot sector of NTFS ends like an MBR, but Windows puts text where the boot flags would be.
  private static boolean isMbr(ByteBuffer sector) {
    for (int at = MBR_TABLE; at < SECTOR - 2; at += 16) {
      if ((sector.get(at) & 0x7f) != 0) {
        return false;
      }
    }
    return (sector.getShort(SECTOR - 2) & 0xffff) == 0xaa55;
  }

  private static ByteBuffer little(byte[] bytes) {
    return ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
  }
}
