// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.ffi.Fd;
import io.varve.ffi.FileSystemStat;
import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/// Determines whether `syncfs` makes all files durable and reports failures. In these cases it can
/// succeed without doing so:
///
/// | file system | what `syncfs` does |
/// |---|---|
/// | FUSE | nothing: the daemon is not called |
/// | virtiofs | forwards it since Linux 5.15 if the server supports that, which a guest cannot detect |
/// | NFS, CIFS, 9p | sends dirty data, and does not always ask the server to flush it |
/// | overlayfs | flushes the upper file system, and does not report writeback errors |
/// | any, before Linux 5.8 | does not report writeback errors |
final class WholeFlush {
  private static final Set<Long> KNOWN =
      Set.of(FileSystemStat.EXT, FileSystemStat.XFS, FileSystemStat.BTRFS, FileSystemStat.TMPFS);

  private static final Pattern VERSION = Pattern.compile("(\\d{1,4})\\.(\\d{1,4})(\\D.*)?");

  /// Linux 5.8, the first version whose `syncfs` reports writeback errors.
  private static final int MIN_KERNEL = 5_008;

  private WholeFlush() {}

  static boolean worksFor(Fd file) throws IOException {
    try {
      return worksFor(file.fileSystem().type(), System.getProperty("os.version"));
    } catch (SystemCallException _) {
      // The file system's type is unknown.
      return false;
    }
  }

  /// @param type magic number of the file system
  /// @param kernel version of Linux, such as `6.1.0-28-amd64`
  static boolean worksFor(long type, String kernel) {
    Matcher version = VERSION.matcher(kernel);
    return KNOWN.contains(type)
        && version.matches()
        && Integer.parseInt(version.group(1)) * 1000 + Integer.parseInt(version.group(2))
            >= MIN_KERNEL;
  }
}
