// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.ffi.Errno;
import io.varve.ffi.SystemCallException;

/// Validates and formats byte ranges.
public final class Ranges {
  /// QEMU's maximum request offset, which is beyond the size of any real file.
  private static final long LONGEST = 0x7fff_ffff_c000_0000L;

  private Ranges() {}

  /// @throws IllegalArgumentException if either is negative or the end does not fit a long
  public static void require(long position, long length) {
    if (position < 0 || length < 0 || position > Long.MAX_VALUE - length) {
      throw new IllegalArgumentException("range " + text(position, length) + " does not exist");
    }
  }

  /// Rejects an offset from a corrupt table that is so close to `Long.MAX_VALUE` that the following
  /// range would overflow.
  ///
  /// @throws SystemCallException with EIO, as the kernel would report for a device
  public static void requireReachable(long position, long length) throws SystemCallException {
    require(position, length);
    if (position + length > LONGEST) {
      throw new SystemCallException("pread", Errno.EIO.number());
    }
  }

  public static String text(long position, long length) {
    return "of " + length + " bytes at 0x" + Long.toHexString(position);
  }

  public static String beyond(String name, String doing, long position, long length, long size) {
    return name
        + ": "
        + doing
        + " "
        + text(position, length)
        + ": reaches past the fixed size of "
        + size
        + " bytes";
  }
}
