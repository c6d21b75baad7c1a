// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// The folder of a pool for files that the metadata does not list. Only an administrator deletes
/// them.
public final class SetAside {
  public static final String FOLDER = "set-aside";

  private final PoolDirectory poolDir;

  public SetAside(PoolDirectory poolDir) {
    this.poolDir = poolDir;
  }

  /// Moves a file there durably, under an unused name. The caller holds an exclusive lock in the
  /// pool.
  ///
  /// @throws io.varve.image.ImageInUseException if a process has it open
  public void take(Path file) throws IOException {
    if (Files.isRegularFile(file)) {
      LayerFiles.claim(file).close();
    }
    Fence.current(poolDir).move(file, unused(file.getFileName().toString()));
  }

  /// Keeps a damaged file that is about to be replaced, as a hard link. Returns that link.
  public Path keep(Fence fence, Path file) throws IOException {
    Path to = unused(file.getFileName() + ".damaged");
    if (!fence.addName(file, to)) {
      throw new IOException("cannot link " + file + " to " + to);
    }
    Directories.flush(poolDir.root().resolve(FOLDER));
    return to;
  }

  /// A path in the folder that is not taken. Creates the folder.
  public Path unused(String name) throws IOException {
    Path folder = poolDir.root().resolve(FOLDER);
    Ownership.ensureSubfolder(folder);
    Path to = folder.resolve(name);
    for (int i = 2; Files.exists(to); i++) {
      to = folder.resolve(name + "-" + i);
    }
    return to;
  }
}
