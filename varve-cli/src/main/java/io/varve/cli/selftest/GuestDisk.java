// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.selftest;

import io.varve.cli.demo.BootListing;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Objects;

/// The disk of the guest in `guest.lst`. All numbers have 32 bits, in little-endian order.
///
/// | Offset | Contents |
/// |---|---|
/// | 0 | the guest's code |
/// | 512 | the header: the components of [State], and how many damaged blocks the guest has read |
/// | 1 MiB | a ring of 128 slots; block N is in slot N mod 128 |
///
/// The guest writes a block and then its number to the header. So the header determines every slot
/// except the next one, whose write may have been interrupted. Blocks are pseudo-random, so that a
/// file system cannot compress them.
final class GuestDisk {
  static final int SLOTS = 128;
  static final int BLOCK = 32 << 10;
  static final int RING_BYTES = SLOTS * BLOCK;
  static final int RING_OFFSET = 1 << 20;

  /// What the guest writes for each block, including the header.
  static final int BYTES_PER_BLOCK = BLOCK + BootListing.SECTOR;

  /// The number of the last block on a new disk.
  static final int INITIAL = SLOTS;

  /// What the guest prints on its serial port if it has found all blocks intact.
  static final String INTACT = "intact";

  private static final int HEADER = BootListing.SECTOR;
  private static final int SIZE = RING_OFFSET + RING_BYTES;

  /// @param last the number of the last complete block
  /// @param bootedAt the value of `last` when the guest last booted
  record State(int last, int bootedAt) {}

  private GuestDisk() {}

  /// Returns a raw image with a full ring.
  static byte[] create() throws IOException {
    ByteBuffer disk = ByteBuffer.allocate(SIZE).order(ByteOrder.LITTLE_ENDIAN);
    disk.put(0, bootSector()).putInt(HEADER, INITIAL);
    for (int number = 1; number <= INITIAL; number++) {
      disk.put(offset(number), block(number));
    }
    return disk.array();
  }

  /// Checks every block of a raw image, and what the guest found when it read them.
  static State verify(byte[] image) throws IOException {
    if (image.length != SIZE) {
      throw new CheckFailure("the disk has %d bytes instead of %d".formatted(image.length, SIZE));
    }
    if (!contains(image, 0, bootSector())) {
      throw new CheckFailure("the boot sector is damaged");
    }
    ByteBuffer header = ByteBuffer.wrap(image).order(ByteOrder.LITTLE_ENDIAN).position(HEADER);
    State state = new State(header.getInt(), header.getInt());
    int damaged = header.getInt();
    if (damaged != 0) {
      throw new CheckFailure("the guest read damaged blocks: " + damaged);
    }
    for (int age = 0; age < SLOTS - 1; age++) {
      int number = state.last() - age;
      if (!contains(image, offset(number), block(number))) {
        throw new CheckFailure("block %d is damaged".formatted(number));
      }
    }
    return state;
  }

  static String listing() throws IOException {
    try (InputStream in =
        Objects.requireNonNull(GuestDisk.class.getResourceAsStream("guest.lst"))) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }

  private static byte[] bootSector() throws IOException {
    return BootListing.load(listing());
  }

  private static boolean contains(byte[] image, int offset, byte[] expected) {
    return Arrays.equals(image, offset, offset + expected.length, expected, 0, expected.length);
  }

  private static int offset(int number) {
    return RING_OFFSET + Math.floorMod(number, SLOTS) * BLOCK;
  }

  private static byte[] block(int number) {
    ByteBuffer block = ByteBuffer.allocate(BLOCK).order(ByteOrder.LITTLE_ENDIAN);
    for (int word = number; block.hasRemaining(); word = word * 1664525 + 1013904223) {
      block.putInt(word);
    }
    return block.array();
  }
}
