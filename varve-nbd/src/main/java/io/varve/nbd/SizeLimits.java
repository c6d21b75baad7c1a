// SPDX-License-Identifier: Apache-2.0
package io.varve.nbd;

import io.varve.nbd.protocol.ErrorNumber;

/// The sizes that clients may give a chain.
///
/// @param most bytes that it may grow to
record SizeLimits(long most, boolean mayShrink) {
  /// Images have whole sectors. A raw one would round up, and the client would not learn of it.
  private static final int SECTOR = 512;

  SizeLimits {
    if (most < 0) {
      throw new IllegalArgumentException("the maximum size is negative: " + most);
    }
  }

  /// Refuses the step from one size to another, if it is not allowed.
  void require(long from, long to) throws NbdErrorException {
    if (to < 0 || to % SECTOR != 0) {
      throw new NbdErrorException(
          ErrorNumber.EINVAL, "the size must be a multiple of %d bytes".formatted(SECTOR));
    }
    if (to > from && to > most) {
      throw new NbdErrorException(
          ErrorNumber.ENOSPC, "the disk may grow to %d bytes at most".formatted(most));
    }
    if (to < from && !mayShrink) {
      throw new NbdErrorException(
          ErrorNumber.EPERM, "the disk has %d bytes, and may not shrink".formatted(from));
    }
  }
}
