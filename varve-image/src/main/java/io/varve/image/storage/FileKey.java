// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.ffi.FileStat;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.internal.FileErrors;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Identifies a file independently of its path, for example to detect cycles in a chain.
///
/// @param device the file system, or for a block device the device itself
/// @param inode the number in it, -1 for a block device
public record FileKey(long device, long inode) {
  /// The key of the file at `path`, following symbolic links, without opening it.
  public static FileKey of(Path path) throws IOException {
    try {
      return of(FileStat.of(path));
    } catch (SystemCallException e) {
      throw FileErrors.of(path.toString(), "look up", e);
    }
  }

  /// Written out because a record's default methods generate classes on first use, which slows
  /// startup.
  @Override
  public int hashCode() {
    return Long.hashCode(device) * 31 + Long.hashCode(inode);
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof FileKey key && key.device == device && key.inode == inode;
  }

  static FileKey of(FileStat stat) {
    return stat.isBlockDevice()
        ? new FileKey(stat.ownDevice(), -1)
        : new FileKey(stat.device(), stat.inode());
  }
}
