// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import java.io.File;
import java.nio.file.Path;

/// How full a file system is, as `df` computes it.
final class FileSystemUsage {
  private FileSystemUsage() {}

  /// The percentage in use, rounded up; -1 if it is not available.
  static int percent(Path place) {
    return percent(place, 0);
  }

  /// The same after this many bytes have been freed.
  static int percent(Path place, long freed) {
    File file = place.toFile();
    long used = file.getTotalSpace() - file.getFreeSpace() - freed;
    long all = used + freed + file.getUsableSpace();
    return all == 0 ? -1 : (int) Math.ceil(100.0 * used / all);
  }
}
