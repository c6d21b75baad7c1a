// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.ffi.Fd;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermission;
import java.util.EnumSet;
import java.util.Set;

/// Durable directory operations. Creating, renaming or deleting a file is durable only once its
/// directory has been flushed; flushing the file is not enough.
///
/// All methods may be called from any thread; errors begin with the path.
public final class Directories {
  private static final Set<PosixFilePermission> WRITE_BITS =
      EnumSet.of(
          PosixFilePermission.OWNER_WRITE,
          PosixFilePermission.GROUP_WRITE,
          PosixFilePermission.OTHERS_WRITE);

  private Directories() {}

  /// Returns true for a file that was deleted but is still open. NFS clients and FUSE rename such a
  /// file to `.nfsXXXX` or `.fuse_hiddenXXXX` until it is closed. Directory scans must ignore it.
  public static boolean isHiddenDeleted(Path file) {
    String name = String.valueOf(file.getFileName());
    return name.startsWith(".") && name.matches("\\.(nfs|fuse_hidden)\\p{XDigit}+");
  }

  /// Makes the entries of `folder` durable (fsync).
  ///
  /// @throws java.nio.file.NoSuchFileException if there is none
  public static void flush(Path folder) throws IOException {
    try (Fd fd = Fd.open(folder, 0, OpenFlag.DIRECTORY)) {
      flush(folder, fd);
    } catch (SystemCallException e) {
      throw FileErrors.of(folder.toString(), "flush of the directory", e);
    }
  }

  /// Ignores the errors of network file systems that do not support directory fsync. Their servers
  /// make the entries durable.
  static void flush(Path folder, Fd fd) throws IOException {
    try {
      fd.fsync();
    } catch (SystemCallException e) {
      switch (e.errno()) {
        case EINVAL, EBADF, ENOSYS, ENOTTY, EOPNOTSUPP -> {}
        default -> throw FileErrors.of(folder.toString(), "flush of the directory", e);
      }
    }
  }

  /// Renames `from` to `to` atomically and durably, replacing any existing file. The content must
  /// already be flushed, and both paths must be on the same file system.
  public static void replace(Path from, Path to) throws IOException {
    Files.move(from, to, StandardCopyOption.ATOMIC_MOVE);
    flush(folderOf(to));
    if (!folderOf(from).equals(folderOf(to))) {
      flush(folderOf(from));
    }
  }

  /// Deletes a file durably. If it is already gone, returns false but still flushes the directory,
  /// so that the step can be repeated after a crash.
  public static boolean delete(Path file) throws IOException {
    boolean deleted = Files.deleteIfExists(file);
    flush(folderOf(file));
    return deleted;
  }

  /// Durably removes all write permissions from a file, or grants write permission to its owner.
  /// Fails for another user's file.
  public static void setWritable(Path file, boolean writable) throws IOException {
    Set<PosixFilePermission> permissions = EnumSet.noneOf(PosixFilePermission.class);
    permissions.addAll(Files.getPosixFilePermissions(file));
    if (writable) {
      permissions.add(PosixFilePermission.OWNER_WRITE);
    } else {
      permissions.removeAll(WRITE_BITS);
    }
    Files.setPosixFilePermissions(file, permissions);
    try (Fd fd = Fd.open(file, 0, OpenFlag.NONBLOCK)) {
      fd.fsync();
    } catch (SystemCallException e) {
      throw FileErrors.of(file.toString(), "flush", e);
    }
  }

  private static Path folderOf(Path file) {
    Path parent = file.toAbsolutePath().getParent();
    if (parent == null) {
      throw new IllegalArgumentException(file + " has no folder");
    }
    return parent;
  }
}
