// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;

/// Reads a disk at offsets that come from the guest and may be out of range.
record DiskReader(long size, Source source) {
  @FunctionalInterface
  interface Source {
    void read(long offset, ByteBuffer into) throws IOException;
  }

  /// Returns a little-endian buffer. Bytes outside the disk read as zero.
  ByteBuffer read(long offset, int length) throws IOException {
    ByteBuffer bytes = ByteBuffer.allocate(length).order(ByteOrder.LITTLE_ENDIAN);
    if (offset >= 0 && offset < size) {
      source.read(offset, bytes.slice(0, (int) Math.min(length, size - offset)));
    }
    return bytes;
  }
}
