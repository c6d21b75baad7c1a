// SPDX-License-Identifier: Apache-2.0
package io.varve.server;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import java.io.Closeable;
import java.io.IOException;
import java.nio.channels.FileChannel;
import java.nio.channels.FileLock;
import java.nio.channels.OverlappingFileLockException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import org.jspecify.annotations.Nullable;

/// Keeps a folder for one server, for as long as that lives. However it ends, the kernel drops the
/// lock.
final class ServerLock implements Closeable {
  private static final String FILE = "serve.lock";

  private final FileChannel file;

  private ServerLock(FileChannel file) {
    this.file = file;
  }

  /// @param folder that is there
  /// @param cure for a user who starts a second server
  /// @throws BusyException if a server has the folder
  static ServerLock take(Path folder, String cure) throws IOException {
    FileChannel file =
        FileChannel.open(folder.resolve(FILE), StandardOpenOption.WRITE, StandardOpenOption.CREATE);
    if (tryLock(file) == null) {
      file.close();
      throw new BusyException(ProblemCode.BUSY, "another server is already using " + folder, cure);
    }
    return new ServerLock(file);
  }

  private static @Nullable FileLock tryLock(FileChannel file) throws IOException {
    try {
      return file.tryLock();
    } catch (OverlappingFileLockException _) {
      // This process has it.
      return null;
    }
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
