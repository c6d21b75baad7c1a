// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.seed;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;

/// Writes a FAT12 file system with the label `CIDATA`, and files with long names in its root.
///
/// It has a boot sector, two allocation tables, the root directory, and clusters of one sector.
final class FatImage {
  private static final int SECTOR = 512;
  private static final int SECTORS = 2048;
  private static final int TABLE_SECTORS = 6;
  private static final int ENTRY = 32;
  private static final int ROOT_ENTRIES = 32;
  private static final int ROOT = (1 + 2 * TABLE_SECTORS) * SECTOR;
  private static final int DATA = ROOT + ROOT_ENTRIES * ENTRY;
  private static final int FIRST_CLUSTER = 2;
  private static final int END_OF_FILE = 0xfff;
  private static final int FIXED_DISK = 0xf8;
  private static final byte VOLUME_LABEL = 0x08;
  private static final byte LONG_NAME = 0x0f;
  private static final int LAST_PART = 0x40;
  private static final short JANUARY_1980 = 0x21;
  private static final String LABEL = "CIDATA     ";

  /// The offsets of the characters in an entry of a long name.
  private static final int[] CHARACTERS = {1, 3, 5, 7, 9, 14, 16, 18, 20, 22, 24, 28, 30};

  private final ByteBuffer image =
      ByteBuffer.allocate(SECTORS * SECTOR).order(ByteOrder.LITTLE_ENDIAN);
  private int entries;
  private int nextCluster = FIRST_CLUSTER;

  FatImage(int serial) {
    image.put(new byte[] {(byte) 0xeb, 0x3c, (byte) 0x90}).put(bytes("VARVE   "));
    image.putShort((short) SECTOR).put((byte) 1); // sectors per cluster
    image.putShort((short) 1).put((byte) 2); // reserved sectors, tables
    image.putShort((short) ROOT_ENTRIES).putShort((short) SECTORS);
    image.put((byte) FIXED_DISK).putShort((short) TABLE_SECTORS);
    image.putShort((short) 32).putShort((short) 2); // sectors per track, heads
    image.position(38).put((byte) 0x29).putInt(serial).put(bytes(LABEL + "FAT12   "));
    image.put((byte) 0xcd).put((byte) 0x18); // int 18h: boot from the next device
    image.putShort(510, (short) 0xaa55);
    link(0, 0xf00 | FIXED_DISK);
    link(1, END_OF_FILE);
    newEntry().put(bytes(LABEL)).put(VOLUME_LABEL);
  }

  /// All files together must be smaller than 1,000 KiB.
  void add(String name, String text) {
    byte[] content = bytes(text);
    byte[] shortName = bytes("%-11s".formatted("SEED~" + entries));
    addLongName(name, shortName);
    newEntry()
        .put(shortName)
        .putShort(24, JANUARY_1980)
        .putShort(26, (short) (content.length == 0 ? 0 : nextCluster))
        .putInt(28, content.length);
    image.put(DATA + (nextCluster - FIRST_CLUSTER) * SECTOR, content);
    for (int left = content.length; left > 0; left -= SECTOR) {
      link(nextCluster, left > SECTOR ? nextCluster + 1 : END_OF_FILE);
      nextCluster++;
    }
  }

  byte[] toBytes() {
    return image.array();
  }

  private void addLongName(String name, byte[] shortName) {
    int checksum = 0;
    for (byte each : shortName) {
      checksum = ((checksum << 7) + (checksum >> 1) + each) & 0xff;
    }
    String terminated = name + '\0';
    int parts = Math.ceilDiv(name.length(), CHARACTERS.length);
    for (int part = parts; part > 0; part--) {
      ByteBuffer entry = newEntry().put((byte) (part == parts ? part | LAST_PART : part));
      entry.put(11, LONG_NAME).put(13, (byte) checksum);
      int index = (part - 1) * CHARACTERS.length;
      for (int offset : CHARACTERS) {
        entry.putChar(
            offset, index < terminated.length() ? terminated.charAt(index) : Character.MAX_VALUE);
        index++;
      }
    }
  }

  private ByteBuffer newEntry() {
    return image.slice(ROOT + entries++ * ENTRY, ENTRY).order(ByteOrder.LITTLE_ENDIAN);
  }

  /// Sets an entry of both tables. Two entries share three bytes.
  private void link(int cluster, int next) {
    for (int table = 0; table < 2; table++) {
      int offset = (1 + table * TABLE_SECTORS) * SECTOR + cluster * 3 / 2;
      image.putShort(offset, (short) (image.getShort(offset) | (next << (cluster % 2 * 4))));
    }
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
