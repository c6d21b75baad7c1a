// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi;

import io.varve.ffi.kernel.Kernel;
import java.io.Closeable;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// An open folder, to look at many of its files by name: the path to it is walked once, and a
/// thousand looks cost a third of a millisecond, most of it the kernel's.
///
/// **Threads.** Every method may be called from any thread at the same time.
///
/// **Errors.** [SystemCallException] with the error number.
public final class Folder implements Closeable {
  private static final int AT_SYMLINK_NOFOLLOW = 0x100;

  private final Fd fd;

  private Folder(Fd fd) {
    this.fd = fd;
  }

  public static Folder open(Path path) throws SystemCallException {
    return new Folder(Fd.open(path, 0, OpenFlag.DIRECTORY));
  }

  /// What lies under that name, symbolic links not followed; null if nothing does.
  ///
  /// @param name one part of a path: a name with a slash, `.` and `..` are refused with
  ///   [IllegalArgumentException]
  public @Nullable FileStat stat(String name) throws IOException {
    if (name.isEmpty() || name.equals(".") || name.equals("..") || name.indexOf('/') >= 0) {
      throw new IllegalArgumentException("not the name of a file in a folder: '" + name + "'");
    }
    Scratch scratch = Scratch.get();
    long path = CPath.put(scratch, name);
    ByteBuffer struct = scratch.struct();
    long into = scratch.structAddress();
    try {
      fd.call(
          "statx",
          folder ->
              Kernel.statx(folder, path, AT_SYMLINK_NOFOLLOW, FileStat.STATX_BASIC_STATS, into));
    } catch (SystemCallException e) {
      if (e.errno() == Errno.ENOENT) {
        return null;
      }
      throw e;
    }
    return FileStat.parse(struct);
  }

  /// As [#stat], without an object for the answer; false if nothing lies there.
  ///
  /// @param name one part of a path, in the bytes of the file system; neither `.` nor `..`, and
  ///   without a slash, which the caller has seen to
  public boolean look(byte[] name, FileLook into) throws IOException {
    into.name(name);
    int error = fd.statx(into.nameAddress, AT_SYMLINK_NOFOLLOW, into.structAddress);
    if (error != 0 && error != Errno.ENOENT.number()) {
      throw new SystemCallException("statx", error);
    }
    return error == 0;
  }

  @Override
  public void close() throws IOException {
    fd.close();
  }
}
