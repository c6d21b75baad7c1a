// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

/// How a server serves a disk to its guest.
///
/// @param iops the limit on requests per second; 0 for none
/// @param bytesPerSecond the limit on bytes read and written; 0 for none
public record DiskSettings(long iops, long bytesPerSecond) {
  public static final DiskSettings DEFAULT = new DiskSettings(0, 0);

  /// With lower limits, a full queue would outlast the time-outs of a guest.
  public static final long MIN_IOPS = 10;

  public static final long MIN_BYTES_PER_SECOND = 1 << 20;

  public DiskSettings withIops(long limit) {
    return new DiskSettings(limit, bytesPerSecond);
  }

  public DiskSettings withBytesPerSecond(long limit) {
    return new DiskSettings(iops, limit);
  }
}
