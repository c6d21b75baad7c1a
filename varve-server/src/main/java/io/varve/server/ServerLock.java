// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import io.varve.ffi.SystemCallException;
import io.varve.image.storage.internal.FileErrors;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Keeps a folder for one server, for as long as that lives. However it ends, the kernel drops the
/// lock.
final class ServerLock implements Closeable {
  private static final String FILE = "serve.lock";

  private final Fd file;

  private ServerLock(Fd file) {
    this.file = file;
  }

  /// Locks only byte 0. Servers before pool format 3 lock the whole file, which is how the
  /// migration recognizes them.
  ///
  /// @param folder must exist
  /// @param cure for a user who starts a second server
  /// @throws BusyException if a server has the folder
  static ServerLock take(Path folder, String cure) throws IOException {
    Path path = folder.resolve(FILE);
    Fd file;
    try {
      file = Fd.open(path, 0666, OpenFlag.WRITE, OpenFlag.CREATE);
    } catch (SystemCallException e) {
      throw FileErrors.of(path.toString(), "open", e);
    }
    if (!new FileLocks(file).tryExclusive(0, 1)) {
      file.close();
      throw new BusyException(ProblemCode.BUSY, "another server is already using " + folder, cure);
    }
    return new ServerLock(file);
  }

  /// True if both are one folder.
  static boolean isSame(Path one, Path other) throws IOException {
    return Files.exists(one) && Files.exists(other) && Files.isSameFile(one, other);
  }

  @Override
  public void close() throws IOException {
    // The file stays: another server may wait for it.
    file.close();
  }
}
