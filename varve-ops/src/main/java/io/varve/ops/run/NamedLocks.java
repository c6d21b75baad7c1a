// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.run;

import io.varve.engine.file.AtomicFile;
import io.varve.ffi.Fd;
import io.varve.ffi.FileLocks;
import io.varve.ffi.OpenFlag;
import io.varve.ops.Sha256;
import java.io.Closeable;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Locks that end with their process. Each is one byte of the file `lock` in a directory.
public record NamedLocks(Path folder) {
  private static long position(String id) {
    return Long.parseLong(Sha256.hex(id).substring(0, 15), 16);
  }

  /// Null if another process or request has it.
  public @Nullable Closeable tryLock(String id) throws IOException {
    AtomicFile.createFolder(folder);
    Fd file = Fd.open(folder.resolve("lock"), 0666, OpenFlag.WRITE, OpenFlag.CREATE);
    boolean held = false;
    try {
      held = new FileLocks(file).tryExclusive(position(id), 1);
      return held ? file : null;
    } finally {
      if (!held) {
        file.close();
      }
    }
  }

  boolean isHeld(String id) throws IOException {
    if (Files.notExists(folder.resolve("lock"))) {
      return false;
    }
    try (Fd file = Fd.open(folder.resolve("lock"), 0)) {
      return new FileLocks(file).heldElsewhere(position(id), 1);
    }
  }
}
