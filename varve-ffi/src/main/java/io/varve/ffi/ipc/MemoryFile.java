// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.ipc;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import io.varve.ffi.FileStat;
import io.varve.ffi.FileSystemStat;
import io.varve.ffi.SystemCallException;
import io.varve.ffi.kernel.IpcCalls;
import io.varve.ffi.kernel.Kernel;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/// A file that two processes map: a memfd, or a file in tmpfs, hugetlbfs or elsewhere.
public final class MemoryFile extends Descriptor {
  private static final int F_ADD_SEALS = 1033;
  private static final int F_GET_SEALS = 1034;
  private static final int SEAL_SHRINK = 2;
  private static final int SEAL_GROW = 4;
  private static final long HUGETLBFS = 0x958458f6L;
  private static final int STATFS_BYTES = 120;

  /// The largest base page of the supported platforms.
  private static final long PAGE = 64 << 10;

  private MemoryFile(int number) {
    super(number);
  }

  /// A zeroed memfd.
  public static MemoryFile create(String name, long size) throws SystemCallException {
    MemoryFile file;
    try (Arena arena = Arena.ofConfined()) {
      long result = IpcCalls.memfdCreate(arena.allocateFrom(name).address());
      file = new MemoryFile(checked("memfd_create", result));
    }
    try {
      file.resize(size);
      return file;
    } catch (SystemCallException e) {
      file.close();
      throw e;
    }
  }

  /// Takes over a received descriptor, which [#map] checks.
  public static MemoryFile adopt(Descriptor received) {
    return new MemoryFile(received.release());
  }

  public void resize(long size) throws SystemCallException {
    checked("ftruncate", Kernel.ftruncate(number(), size));
  }

  /// Fixes the size for good.
  public void seal() throws SystemCallException {
    checked("fcntl", Kernel.fcntl(number(), F_ADD_SEALS, SEAL_SHRINK | SEAL_GROW));
  }

  /// Maps a range for reading and writing. The mapping outlives this descriptor.
  ///
  /// @throws IOException also if the range is not inside a regular file
  public SharedMemory map(long offset, long length) throws IOException {
    long type;
    long blockSize;
    try (Arena arena = Arena.ofConfined()) {
      MemorySegment statfs = arena.allocate(STATFS_BYTES, Long.BYTES);
      checked("fstatfs", Kernel.fstatfs(number(), statfs.address()));
      type = statfs.get(JAVA_LONG, 0);
      blockSize = statfs.get(JAVA_LONG, Long.BYTES);
    }
    if (type == FileSystemStat.FUSE) {
      // Its daemon could leave a page fault unanswered, which would stop every Java thread.
      throw new IOException("shared memory must not be on a FUSE file system");
    }
    // Seals are read first: a size that is read afterwards is final.
    long seals = Kernel.fcntl(number(), F_GET_SEALS, 0);
    FileStat stat = FileStat.of(link());
    if (!stat.isRegularFile() || offset < 0 || length <= 0 || length > stat.size() - offset) {
      throw new IOException(
          "cannot map %d bytes at offset %d of a %s of %d bytes"
              .formatted(length, offset, stat.typeName(), stat.size()));
    }
    boolean sealed = type == FileSystemStat.TMPFS && seals > 0 && (seals & SEAL_SHRINK) != 0;
    return SharedMemory.map(number(), offset, length, type == HUGETLBFS ? blockSize : PAGE, sealed);
  }
}
