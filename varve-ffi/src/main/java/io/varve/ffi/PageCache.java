// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/// Keeps the kernel's page cache from hiding another host's writes.
///
/// ceph-fuse invalidates a file's pages only when it loses the right to cache them. Pages that were
/// read while another host had the file open for writing are therefore never invalidated, not even
/// by closing the file and locking it again.
public final class PageCache {
  /// Asking costs a network round trip there. A reused device number only costs cache hits.
  private static final Set<Long> FUSE_DEVICES = ConcurrentHashMap.newKeySet();

  private PageCache() {}

  /// Drops the cached pages of a regular file on FUSE. Call it after taking a lock.
  public static void revalidate(Fd fd, FileStat stat) throws IOException {
    if (stat.isRegularFile()
        && (FUSE_DEVICES.contains(stat.device())
            || fd.fileSystem().type() == FileSystemStat.FUSE)) {
      FUSE_DEVICES.add(stat.device());
      fd.advise(Advice.DONT_NEED, 0, 0);
    }
  }
}
