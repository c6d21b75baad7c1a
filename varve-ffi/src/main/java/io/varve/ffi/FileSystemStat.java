// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import io.varve.ffi.kernel.Kernel;
import java.nio.ByteBuffer;

/// What `fstatfs(2)` tells of the file system that holds a file.
///
/// | bytes of `struct statfs` | field |
/// |---|---|
/// | 0-7 | type, a magic number |
/// | 8-15 | best size of one transfer |
/// | 16-23 | blocks in all |
/// | 24-31 | free blocks |
/// | 32-39 | free blocks for users without privileges |
/// | 72-79 | size of a block, or 0 where it is the best size of one transfer |
/// | 80-87 | flags of the mount; 1 is "read-only" |
///
/// @param type magic number of its kind (`statfs(2)` lists them)
/// @param blockSize bytes of one block
/// @param totalBytes size of the file system
/// @param freeBytes free for users without privileges
/// @param readOnly nobody can write through this mount
public record FileSystemStat(
    long type, long blockSize, long totalBytes, long freeBytes, boolean readOnly) {
  /// FAT: no holes, no punching.
  public static final long MSDOS = 0x4d44;

  /// exFAT: no holes, no punching.
  public static final long EXFAT = 0x2011bab0L;

  public static final long EXT = 0xef53;
  public static final long XFS = 0x58465342L;
  public static final long BTRFS = 0x9123683eL;
  public static final long TMPFS = 0x01021994L;
  public static final long CEPH = 0x00c36400L;
  public static final long NFS = 0x6969;
  public static final long FUSE = 0x65735546L;

  private static final long READ_ONLY = 1;

  /// One that can be written to.
  public FileSystemStat(long type, long blockSize, long totalBytes, long freeBytes) {
    this(type, blockSize, totalBytes, freeBytes, false);
  }

  static FileSystemStat of(int fd) throws SystemCallException {
    Scratch scratch = Scratch.get();
    ByteBuffer s = scratch.struct();
    long result;
    do {
      result = Kernel.fstatfs(fd, scratch.structAddress());
    } while (result == -Errno.EINTR.number());
    if (result < 0) {
      throw new SystemCallException("fstatfs", (int) -result);
    }
    return parse(s);
  }

  /// The bytes of a `struct statfs`, from the buffer's start.
  static FileSystemStat parse(ByteBuffer s) {
    long block = s.getLong(72) == 0 ? s.getLong(8) : s.getLong(72);
    return new FileSystemStat(
        s.getLong(0),
        block,
        block * s.getLong(16),
        block * s.getLong(32),
        (s.getLong(80) & READ_ONLY) != 0);
  }

  /// The kind by the name that it is mounted with, as far as the magic number tells it.
  public String typeName() {
    return switch ((int) type) {
      case (int) EXT -> "ext4";
      case (int) XFS -> "xfs";
      case (int) BTRFS -> "btrfs";
      case (int) TMPFS -> "tmpfs";
      case (int) MSDOS -> "vfat";
      case (int) EXFAT -> "exfat";
      case 0x65735546 -> "fuse";
      case 0x794c7630 -> "overlay";
      case 0x2fc12fc1 -> "zfs";
      case 0x6969 -> "nfs";
      case 0xfe534d42, 0xff534d42 -> "cifs";
      case 0x01021997 -> "9p";
      case 0x00c36400 -> "ceph";
      default -> "type 0x" + Long.toHexString(type);
    };
  }
}
