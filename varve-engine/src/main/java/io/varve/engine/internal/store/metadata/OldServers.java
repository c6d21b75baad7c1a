// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.metadata;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/// Detects a running `varve serve` of a release before pool format 3.
///
/// Such a server locks all of `serve.lock` in its home. A current one locks only byte 0.
final class OldServers {
  private static final String LOCK_FILE = "serve.lock";

  private OldServers() {}

  /// @throws BusyException if an old server runs in this home. It still uses the home's old files
  static void requireNoneInHome(Path home) throws IOException {
    if (isLockedByOldServer(home.resolve(LOCK_FILE))) {
      throw busy("in this home");
    }
  }

  /// Searches the processes that this user can inspect. An old server that is missed keeps serving
  /// the layers that it has locked, and refuses everything else.
  ///
  /// @throws BusyException if an old server of any home has a layer of the pool open
  static void requireNoneUsing(PoolDirectory poolDir) throws IOException {
    try (DirectoryStream<Path> processes = Files.newDirectoryStream(Path.of("/proc"), "[0-9]*")) {
      for (Path process : processes) {
        if (isOldServerUsing(process, poolDir.folder())) {
          throw busy("as process " + process.getFileName());
        }
      }
    }
  }

  private static boolean isOldServerUsing(Path process, Path layers) {
    List<Path> locks = new ArrayList<>();
    boolean uses = false;
    try {
      for (Path descriptor : LayerFiles.list(process.resolve("fd"))) {
        Path target = target(descriptor);
        uses |= target.startsWith(layers);
        if (target.endsWith(LOCK_FILE)) {
          locks.add(descriptor);
        }
      }
      for (Path lock : locks) {
        if (uses && isLockedByOldServer(lock)) {
          return true;
        }
      }
      return false;
    } catch (IOException | DirectoryIteratorException | UncheckedIOException _) {
      // It has exited, or belongs to another user.
      return false;
    }
  }

  private static Path target(Path descriptor) throws IOException {
    try {
      return Files.readSymbolicLink(descriptor);
    } catch (NoSuchFileException _) {
      // Closed meanwhile.
      return descriptor;
    }
  }

  private static boolean isLockedByOldServer(Path file) throws IOException {
    if (!Files.isRegularFile(file)) {
      return false;
    }
    try (Fd fd = Fd.open(file, 0, OpenFlag.NONBLOCK)) {
      return new FileLocks(fd).heldElsewhere(1, 1);
    }
  }

  private static BusyException busy(String where) {
    return new BusyException(
        ProblemCode.BUSY,
        "varve serve of an older release is running " + where,
        "Restart it with this release (systemctl restart varve-serve). Its guests wait and"
            + " reconnect.");
  }
}
