// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/// Deletes the overlays and memory files of other programs, which may be on any file system.
final class ForeignFiles {
  private ForeignFiles() {}

  /// Durable and idempotent.
  static void delete(Path file) throws IOException {
    if (Files.isRegularFile(file)) {
      LayerFiles.requireUnwritten(file);
      Files.delete(file);
      Directories.flush(LayerFiles.folderOf(file));
    }
  }
}
