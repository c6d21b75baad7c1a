// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import io.varve.ffi.internal.Mount;
import java.io.IOException;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/// Keeps the caches of a FUSE file system from hiding writes. ceph-fuse has two that go stale:
///
/// - The kernel's pages are invalidated only when the client loses the right to cache them. Pages
///   that were read while another host had the file open for writing are never invalidated.
/// - The client's object cache misses the writes of a descriptor that was opened with `O_DIRECT` on
///   the same host, such as QEMU's with `cache=none`. Nothing drops that cache on request.
///
/// Reads through a descriptor that was opened with `O_DIRECT` bypass both, at any alignment. Writes
/// still go through the caches, which keeps those right for other programs, until
/// [Fd#enableDirect].
public final class PageCache {
  /// Asking costs a network round trip there. A reused device number only costs cache hits.
  private static final Set<Long> FUSE_DEVICES = ConcurrentHashMap.newKeySet();

  private PageCache() {}

  /// Makes the reads of a regular file on FUSE return current data. Call it after taking a lock.
  public static void revalidate(Fd fd, FileStat stat) throws IOException {
    if (stat.isRegularFile()
        && !fd.readsDirectly()
        && (FUSE_DEVICES.contains(stat.device())
            || fd.fileSystem().type() == FileSystemStat.FUSE)) {
      FUSE_DEVICES.add(stat.device());
      fd.advise(Advice.DONT_NEED, 0, 0);
      if (isCephFuse(stat.device())) {
        fd.readDirectly();
      }
    }
  }

  /// Not cached, because another file system may get the device number.
  private static boolean isCephFuse(long device) throws IOException {
    String number = (device >>> 32) + ":" + (int) device;
    return Mount.all().stream()
        .anyMatch(mount -> mount.device().equals(number) && mount.type().startsWith("fuse.ceph"));
  }
}
