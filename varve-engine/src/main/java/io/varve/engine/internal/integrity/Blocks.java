// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.integrity;

import java.nio.ByteBuffer;
import java.util.zip.CRC32C;

/// The unit of checksums: 64 KiB of guest data. A disk's last block is padded with zeros.
final class Blocks {
  static final int SIZE = 64 << 10;
  static final int ZERO_CHECKSUM = checksum(ByteBuffer.allocate(SIZE));

  /// Bytes that are read at once.
  static final int BATCH = 16 * SIZE;

  private Blocks() {}

  static int checksum(ByteBuffer data) {
    CRC32C crc = new CRC32C();
    crc.update(data.duplicate());
    return (int) crc.getValue();
  }

  static long roundUp(long bytes) {
    return Math.ceilDiv(bytes, SIZE) * SIZE;
  }
}
