// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.schedule;

import java.io.File;
import java.nio.file.Path;

/// How full a file system is, as `df` computes it.
final class FileSystemUsage {
  private FileSystemUsage() {}

  /// The percentage in use, rounded up; -1 if it is not available.
  static int percent(Path place) {
    File file = place.toFile();
    long used = file.getTotalSpace() - file.getFreeSpace();
    long all = used + file.getUsableSpace();
    return all == 0 ? -1 : (int) Math.ceil(100.0 * used / all);
  }
}
