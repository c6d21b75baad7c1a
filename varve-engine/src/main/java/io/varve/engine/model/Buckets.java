// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

/// A range of a disk divided into buckets of equal size. The last bucket may be shorter.
///
/// @param offset of the first byte
/// @param length of the range in bytes
/// @param bucketBytes size of one bucket, a positive multiple of 512
public record Buckets(long offset, long length, long bucketBytes) {

  private static final int SECTOR = 512;

  /// Divides a range into at most `count` buckets.
  public static Buckets of(long offset, long length, int count) {
    long sectors = Math.max(1, Math.ceilDiv(length, (long) count * SECTOR));
    return new Buckets(offset, length, sectors * SECTOR);
  }

  /// The number of buckets.
  public int count() {
    return (int) Math.ceilDiv(length, bucketBytes);
  }

  /// Adds the bytes from `start` to `end` to the sums of their buckets. Bytes outside the range are
  /// ignored.
  public void add(long[] sums, long start, long end) {
    long stop = Math.min(end - offset, length);
    for (long at = Math.max(start - offset, 0); at < stop; ) {
      long bytes = Math.min(stop - at, bucketBytes - at % bucketBytes);
      sums[(int) (at / bucketBytes)] += bytes;
      at += bytes;
    }
  }
}
