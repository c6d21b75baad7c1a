// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.replica;

import io.varve.engine.replica.SnapshotContent.Extent;
import io.varve.engine.vm.VmBackup;
import io.varve.image.storage.internal.Zeros;
import java.nio.ByteBuffer;
import java.util.List;

/// Estimates the space that a copy needs, which stores no blocks of zeros. A backup reports whole
/// chunks as data, and those of a large thin disk are mostly zeros.
public final class DataEstimate {
  private static final int BLOCK = VmBackup.BLOCK;

  private DataEstimate() {}

  /// Reads an even sample of the ranges. Damaged blocks count as zeros.
  ///
  /// @param ranges ascending
  /// @return at most the sum of their lengths
  public static long of(SnapshotContent content, List<Extent> ranges) {
    long total = ranges.stream().mapToLong(Extent::length).sum();
    // An odd stride does not align with chunks, or with the structures of a file system.
    long stride = ((total / BLOCK / VmBackup.SAMPLES) | 1) * BLOCK;
    ByteBuffer sample = ByteBuffer.allocate(BLOCK);
    long at = stride / BLOCK / 2 * BLOCK;
    long samples = 0;
    long used = 0;
    for (Extent range : ranges) {
      for (; at < range.length(); at += stride) {
        sample.clear().limit((int) Math.min(BLOCK, range.length() - at));
        DamagedReads.read(content, range.offset() + at, sample, _ -> {});
        samples++;
        used += Zeros.only(sample.rewind()) ? 0 : 1;
      }
      at -= range.length();
    }
    return used == samples ? total : (long) ((double) total * used / samples);
  }
}
