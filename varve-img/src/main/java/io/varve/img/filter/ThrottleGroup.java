// SPDX-License-Identifier: Apache-2.0
package io.varve.img.filter;

import io.varve.image.threads.RateLimiter;
import io.varve.image.threads.Throttle;
import io.varve.img.ImgException;
import java.util.Map;

/// The limits of `--object throttle-group`, shared by all nodes that name it: bytes (`bps`) and
/// requests (`iops`) a second, of all, of reads, of writes.
///
/// Bursts (`…-max`) are taken and not granted: a limit holds from the first request on.
public final class ThrottleGroup {
  private final Throttle bytes;
  private final Throttle readBytes;
  private final Throttle writtenBytes;
  private final Throttle requests;
  private final Throttle reads;
  private final Throttle writes;

  /// @param limits by their names, such as `iops-total`; all of those that are not there are 0
  public ThrottleGroup(Map<String, Long> limits) throws ImgException {
    requireSense(limits);
    bytes = limit(limits, "bps-total");
    readBytes = limit(limits, "bps-read");
    writtenBytes = limit(limits, "bps-write");
    requests = limit(limits, "iops-total");
    reads = limit(limits, "iops-read");
    writes = limit(limits, "iops-write");
  }

  private static void requireSense(Map<String, Long> limits) throws ImgException {
    for (long value : limits.values()) {
      if (value < 0) {
        throw new ImgException("Property values cannot be negative");
      }
    }
    for (String unit : new String[] {"bps", "iops"}) {
      for (String end : new String[] {"", "-max"}) {
        boolean part =
            of(limits, unit + "-read" + end) != 0 || of(limits, unit + "-write" + end) != 0;
        if (part && of(limits, unit + "-total" + end) != 0) {
          throw new ImgException(
              "bps/iops/max total values and read/write values cannot be used at the same time");
        }
      }
      for (String kind : new String[] {"-total", "-read", "-write"}) {
        if (of(limits, unit + kind + "-max") != 0 && of(limits, unit + kind) == 0) {
          throw new ImgException("bps_max/iops_max require corresponding bps/iops values");
        }
      }
    }
  }

  private static long of(Map<String, Long> limits, String name) {
    return limits.getOrDefault(name, 0L);
  }

  private static Throttle limit(Map<String, Long> limits, String name) {
    return RateLimiter.throttle(of(limits, name), Thread::sleep);
  }

  void read(long length) {
    requests.take(1);
    reads.take(1);
    bytes.take(length);
    readBytes.take(length);
  }

  void write(long length) {
    requests.take(1);
    writes.take(1);
    bytes.take(length);
    writtenBytes.take(length);
  }
}
