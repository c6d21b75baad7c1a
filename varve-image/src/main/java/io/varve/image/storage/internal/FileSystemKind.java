// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage.internal;

import io.varve.ffi.Fd;
import io.varve.ffi.FileSystemStat;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Reports the type of a directory's file system and whether it is read-only, for messages.
/// [StoreProbe] determines its capabilities.
public final class FileSystemKind {
  /// Looks up the mount type of a path.
  interface Mounts {
    String typeOf(Path path) throws IOException;
  }

  /// Calls `fstatfs`.
  interface StatCall {
    FileSystemStat ask(Fd file) throws IOException;
  }

  private static final FileSystemStat UNKNOWN = new FileSystemStat(0, 0, 0, 0);

  private FileSystemKind() {}

  /// Returns the file system's statistics, or all zeros if the call fails, as it does on some
  /// otherwise usable FUSE file systems.
  static FileSystemStat statOrUnknown(Fd file, StatCall statCall) throws IOException {
    try {
      return statCall.ask(file);
    } catch (SystemCallException _) {
      return UNKNOWN;
    }
  }

  /// Such as `ext4`, `xfs`, `nfs4`, `fuse.sshfs`.
  public static String of(Path folder) throws IOException {
    return of(folder, stat(folder));
  }

  /// True if the directory is on a read-only mount.
  public static boolean readOnly(Path folder) throws IOException {
    return stat(folder).readOnly();
  }

  private static FileSystemStat stat(Path folder) throws IOException {
    try (Fd fd = Fd.open(folder, 0, OpenFlag.DIRECTORY)) {
      return statOrUnknown(fd, Fd::fileSystem);
    } catch (SystemCallException e) {
      throw FileErrors.of(folder.toString(), "look at the file system", e);
    }
  }

  static String of(Path folder, FileSystemStat stat) {
    return of(folder, stat, path -> Files.getFileStore(path).type());
  }

  static String of(Path folder, FileSystemStat stat, Mounts mounts) {
    try {
      return mounts.typeOf(folder);
    } catch (IOException _) {
      // The mount table has no entry for the root of a chroot that is a plain directory.
      return stat.type() == 0 ? "unknown" : stat.typeName();
    }
  }
}
