// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.files;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;

/// Reads the two restart pages at the start of `$LogFile`. ntfs-3g does not replay this log.
///
/// | structure | offset | field |
/// |---|---|---|
/// | page | 0 | `RSTR`, or `CHKD` after chkdsk |
/// | page | 24 | offset of the restart area, 2 bytes |
/// | page | 28 | major version, 2 bytes; 2 while Windows 8 or later has the volume mounted |
/// | area | 0 | current log sequence number, 8 bytes |
/// | area | 12 | first client in use, 2 bytes; -1 for none |
/// | area | 14 | flags, 2 bytes; 2 means clean |
final class NtfsLog {
  private static final int PAGE = 4096;
  private static final int RSTR = 0x52545352;
  private static final int CHKD = 0x444b4843;
  private static final int ERASED = -1;
  private static final int CLEAN = 2;

  private NtfsLog() {}

  /// Returns true only if the log is empty or its newest restart area records a clean shutdown.
  ///
  /// @param root the mount point of ntfs-3g
  static boolean isClean(Path root) throws IOException {
    ByteBuffer log = ByteBuffer.allocate(2 * PAGE).order(ByteOrder.LITTLE_ENDIAN);
    try (InputStream in =
        Files.newInputStream(root.resolve("$LogFile"), LinkOption.NOFOLLOW_LINKS)) {
      in.readNBytes(log.array(), 0, log.capacity());
    }
    boolean clean = log.getInt(0) == ERASED && log.getInt(PAGE) == ERASED;
    long newest = Long.MIN_VALUE;
    for (int page = 0; page < log.capacity(); page += PAGE) {
      int area = page + Short.toUnsignedInt(log.getShort(page + 24));
      boolean restart = log.getInt(page) == RSTR || log.getInt(page) == CHKD;
      if (restart && area + 16 <= page + PAGE && log.getLong(area) > newest) {
        newest = log.getLong(area);
        clean =
            log.getShort(page + 28) < 2
                && (log.getShort(area + 12) == -1 || (log.getShort(area + 14) & CLEAN) != 0);
      }
    }
    return clean;
  }
}
