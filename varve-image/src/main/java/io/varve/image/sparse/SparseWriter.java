// SPDX-License-Identifier: Apache-2.0
package io.varve.image.sparse;

import io.varve.image.GuestOffset;
import io.varve.image.chain.Chain;
import io.varve.image.diff.internal.DiffApplier;
import io.varve.image.storage.internal.Zeros;
import java.io.IOException;
import java.nio.ByteBuffer;

/// Writes received data without allocating space for its zeros.
public final class SparseWriter {
  private static final int MIN_BLOCK = 64 << 10;

  private SparseWriter() {}

  /// Like [Chain#write(GuestOffset, ByteBuffer)].
  public static void write(Chain disk, long start, ByteBuffer bytes) throws IOException {
    int block = Math.max(MIN_BLOCK, disk.top().clusterSize());
    ByteBuffer data = bytes.slice();
    int written = 0;
    for (int at = Math.floorMod(-start, block); at <= data.limit() - block; at += block) {
      if (Zeros.only(data.slice(at, block))) {
        writePart(disk, start, data, written, at);
        DiffApplier.zero(disk, start + at, block);
        written = at + block;
      }
    }
    writePart(disk, start, data, written, data.limit());
    bytes.position(bytes.limit());
  }

  private static void writePart(Chain disk, long start, ByteBuffer data, int from, int to)
      throws IOException {
    if (from < to) {
      disk.write(GuestOffset.of(start + from), data.slice(from, to - from));
    }
  }
}
