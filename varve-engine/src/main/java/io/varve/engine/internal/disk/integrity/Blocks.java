// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.integrity;

import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/// The unit of checksums: 64 KiB of guest data. A disk's last block is padded with zeros.
final class Blocks {
  static final int SIZE = 64 << 10;
  static final int ZERO_CHECKSUM = checksum(ByteBuffer.allocate(SIZE));

  /// Bytes that are read at once.
  static final int BATCH = 16 * SIZE;

  /// That of CRC32C, with its bits reversed.
  private static final int POLYNOMIAL = 0x82f63b78;

  private Blocks() {}

  static int checksum(ByteBuffer data) {
    CRC32C crc = new CRC32C();
    crc.update(data.duplicate());
    return (int) crc.getValue();
  }

  /// True if one wrong byte explains the difference between a block's checksum and the expected
  /// one. A CRC is linear, so running their difference backwards yields that byte. One in 256 other
  /// differences passes too.
  static boolean differInOneByte(int actual, int expected) {
    int register = actual ^ expected;
    for (int position = 0; position < SIZE; position++) {
      for (int bit = 0; bit < Byte.SIZE; bit++) {
        register = register < 0 ? ((register ^ POLYNOMIAL) << 1) | 1 : register << 1;
      }
      if (register >>> Byte.SIZE == 0) {
        return true;
      }
    }
    return false;
  }

  static long roundUp(long bytes) {
    return Math.ceilDiv(bytes, SIZE) * SIZE;
  }
}
