// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.internal;

import io.varve.ffi.Errno;
import io.varve.ffi.Fd;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import java.nio.file.Path;
import java.util.Arrays;

/// Opens a file that several users share, such as one that is locked, and makes it where it is
/// missing.
///
/// `O_CREAT` is for a missing file alone: in a sticky folder that others may write to, Linux
/// refuses it for an existing file of another user, also to root (`fs.protected_regular`).
public final class SharedFile {
  /// [Fd#open], or what a test has in its place.
  interface Opener<T> {
    T open(Path path, int mode, OpenFlag... flags) throws SystemCallException;
  }

  private SharedFile() {}

  /// @param mode of a new file, cut by the umask
  /// @param flags for [Fd#open], without [OpenFlag#CREATE]
  public static Fd open(Path path, int mode, OpenFlag... flags) throws SystemCallException {
    return open(Fd::open, path, mode, flags);
  }

  static <T> T open(Opener<T> opener, Path path, int mode, OpenFlag... flags)
      throws SystemCallException {
    try {
      return opener.open(path, 0, flags);
    } catch (SystemCallException e) {
      if (e.errno() != Errno.ENOENT) {
        throw e;
      }
    }
    OpenFlag[] creating = Arrays.copyOf(flags, flags.length + 1);
    creating[flags.length] = OpenFlag.CREATE;
    try {
      return opener.open(path, mode, creating);
    } catch (SystemCallException e) {
      if (e.errno() != Errno.EACCES) {
        throw e;
      }
      // Another user may have made it in between.
      try {
        return opener.open(path, 0, flags);
      } catch (SystemCallException _) {
        throw e;
      }
    }
  }
}
