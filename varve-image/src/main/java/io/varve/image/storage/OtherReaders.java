// SPDX-License-Identifier: Apache-2.0
package io.varve.image.storage;

import io.varve.image.ImageInUseException;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.List;
import java.util.Set;

/// Detects whether another process has an image open. QEMU caches a file's length when it opens it
/// and reads zeros beyond that, so it does not see data that is appended later.
///
/// Every reader holds a lock on the byte of [LockMode.Permission#READ]. That lock is tested on the
/// file itself, because reading `/proc/locks` is not atomic, can skip entries, and omits the locks
/// of other hosts.
public final class OtherReaders {
  private static final int SCANS = 3;

  private OtherReaders() {}

  /// True if a process other than this one reads the image. If that cannot be determined, because
  /// this user may not open it or its file system has no locks, the result is true.
  public static boolean any(Path image) throws IOException {
    try (FileStorage probe = FileStorage.open(image, FileAccess.READ_ONLY, LockMode.FORCE_SHARE)) {
      return any(probe);
    } catch (NoSuchFileException e) {
      throw e;
    } catch (ImageInUseException | FileSystemException _) {
      return true;
    }
  }

  /// Like [#any(Path)], for a file that is already open with a read lock. It checks that same file
  /// even if the path has since been replaced.
  ///
  /// @throws IllegalStateException if it holds no such lock
  public static boolean any(FileStorage image) throws IOException {
    return image.readElsewhere();
  }

  /// True if a process reads this image and has none of `others` locked, so that it reads through
  /// an overlay that the caller does not know. A lock whose holder this process cannot see counts
  /// as such a reader: that of another user, another PID namespace or another host.
  public static boolean anyBeside(Path image, List<Path> others) throws IOException {
    // A reader that comes or goes during a scan looks hidden, but not in every scan.
    for (int scan = 0; scan < SCANS; scan++) {
      if (!any(image)) {
        return false;
      }
      LockHolders holders = LockHolders.scan(FileKey.of(image));
      if (holders.explainsAllReaders()) {
        return anyWithout(new HashSet<>(holders.processes()), others);
      }
    }
    return true;
  }

  private static boolean anyWithout(Set<Long> readers, List<Path> others) throws IOException {
    for (Path other : others) {
      if (!readers.isEmpty() && Files.exists(other)) {
        readers.removeAll(LockHolders.scan(FileKey.of(other), readers).processes());
      }
    }
    return !readers.isEmpty();
  }
}
