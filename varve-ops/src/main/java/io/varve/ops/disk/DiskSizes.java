// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.api.ApiException;
import io.varve.ops.ByteSize;

/// Parses the sizes of disks.
public final class DiskSizes {
  private static final long SECTOR = 512;
  private static final long LEAST_WITHOUT_UNIT = 1 << 20;

  private DiskSizes() {}

  /// Like [ByteSize#parse], but refuses a small number without a unit: 40 probably means 40G.
  ///
  /// @throws IllegalArgumentException with a message for the user
  public static long parse(String text) {
    long bytes = ByteSize.parse(text);
    if (bytes > 0
        && bytes < LEAST_WITHOUT_UNIT
        && text.strip().chars().allMatch(Character::isDigit)) {
      throw new IllegalArgumentException(
          "'%s' without a unit is %d bytes: write %sG for %s GiB, or %sB if you mean bytes"
              .formatted(text, bytes, bytes, bytes, bytes));
    }
    return bytes;
  }

  /// The size of the smallest disk that holds `bytes`. A negative value is an overflow.
  static long roundUp(long bytes) {
    if (bytes < 0 || bytes > Long.MAX_VALUE - SECTOR) {
      throw ApiException.usage("the disk size is too large", "choose less than 8 EiB");
    }
    return Math.ceilDiv(bytes, SECTOR) * SECTOR;
  }
}
