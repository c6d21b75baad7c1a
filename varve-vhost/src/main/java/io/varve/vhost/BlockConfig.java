// SPDX-License-Identifier: Apache-2.0
package io.varve.vhost;

import java.nio.ByteBuffer;

/// The device's configuration space, `struct virtio_blk_config`.
final class BlockConfig {
  static final int BYTES = 256;
  static final int SECTOR = 512;

  /// QEMU asks for one queue for each vCPU, and does not start if there are fewer.
  static final int MAX_QUEUES = 256;

  /// The longest read, write, discard or write of zeros. UEFI reads a whole file at once.
  static final int MAX_REQUEST_BYTES = 1 << 30;

  /// With its header and status, a request fits into QEMU's default ring of 128 descriptors.
  private static final int MAX_SEGMENTS = 126;

  /// The default cluster size.
  private static final int DISCARD_ALIGNMENT = 64 << 10;

  private BlockConfig() {}

  static ByteBuffer of(long diskSize) {
    return MessageChannel.allocate(BYTES)
        .putLong(0, diskSize / SECTOR) // capacity
        .putInt(12, MAX_SEGMENTS) // seg_max
        .putInt(20, SECTOR) // blk_size
        .put(32, (byte) 1) // writeback
        .putShort(34, (short) MAX_QUEUES) // num_queues
        .putInt(36, MAX_REQUEST_BYTES / SECTOR) // max_discard_sectors
        .putInt(40, 1) // max_discard_seg
        .putInt(44, DISCARD_ALIGNMENT / SECTOR) // discard_sector_alignment
        .putInt(48, MAX_REQUEST_BYTES / SECTOR) // max_write_zeroes_sectors
        .putInt(52, 1) // max_write_zeroes_seg
        .put(56, (byte) 1); // write_zeroes_may_unmap
  }
}
