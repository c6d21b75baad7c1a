// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain.side;

import io.varve.ffi.FileLook;
import io.varve.ffi.FileStat;
import java.nio.ByteBuffer;

/// The identity and state of a layer's file (spec: "Binding"). Any write updates `changed` (ctime),
/// even if the writer restores the other timestamps.
///
/// The device number is omitted, because it may change across reboots.
///
/// @param inode number in its file system
/// @param length of the file, bytes
/// @param modified last change of the content, nanoseconds since 1970
/// @param changed last change of content, permissions, owner or names, likewise
/// @param head CRC32C of the first 512 bytes
record FileBinding(long inode, long length, long modified, long changed, int head) {
  static final FileBinding NONE = new FileBinding(0, 0, 0, 0, 0);

  static FileBinding of(FileStat stat, int head) {
    return new FileBinding(stat.inode(), stat.size(), stat.modified(), stat.changed(), head);
  }

  /// True if this is the same file, and it is unmodified.
  boolean fits(FileStat stat) {
    return stat.isRegularFile()
        && stat.inode() == inode
        && stat.size() == length
        && stat.modified() == modified
        && stat.changed() == changed;
  }

  /// Like [#fits(FileStat)].
  boolean fits(FileLook status) {
    return status.inode() == inode
        && status.changed() == changed
        && status.size() == length
        && status.modified() == modified
        && status.isRegularFile();
  }

  void encode(ByteBuffer to, int at) {
    to.putLong(at, inode).putLong(at + 8, length).putLong(at + 16, modified);
    to.putLong(at + 24, changed).putInt(at + 32, head);
  }

  static FileBinding decode(ByteBuffer from, int at) {
    return new FileBinding(
        from.getLong(at),
        from.getLong(at + 8),
        from.getLong(at + 16),
        from.getLong(at + 24),
        from.getInt(at + 32));
  }
}
