// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.qcow2.RedoLogs;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;

/// The unflushed writes that a killed server has left in a layer's redo log. Opening the layer for
/// writing replays them, so only code that changes or replaces the file in another way calls this.
public final class PendingWrites {
  private PendingWrites() {}

  /// Does nothing if none are pending.
  ///
  /// @param lock [LockMode#NONE] if the caller has locked other writers out
  public static void replay(Path layer, LockMode lock) throws IOException {
    try (FileStorage file = LayerFiles.unfrozen(layer, lock)) {
      RedoLogs.local().replay(file);
    }
  }

  /// Replays them if possible. Returns true if they were discarded instead.
  ///
  /// @throws io.varve.image.ImageInUseException if a program has the layer open for writing
  public static boolean discard(Path layer) throws IOException {
    try (FileStorage file = LayerFiles.unfrozen(layer, LockMode.FILLER)) {
      return RedoLogs.local().discard(file);
    }
  }
}
