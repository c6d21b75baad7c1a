// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.schedule;

import java.io.File;
import java.nio.file.Path;

/// How full a store is, as `df` tells it.
final class FileSystemUsage {
  private FileSystemUsage() {}

  /// Percentage that is used, rounded up; -1 where the file system does not tell.
  static int percent(Path place) {
    File file = place.toFile();
    long used = file.getTotalSpace() - file.getFreeSpace();
    long all = used + file.getUsableSpace();
    return all == 0 ? -1 : (int) Math.ceil(100.0 * used / all);
  }
}
