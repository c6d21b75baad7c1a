// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.store.pool;

import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.RedoLogs;
import io.varve.image.qcow2.check.CheckOptions;
import io.varve.image.qcow2.check.Qcow2Check;
import io.varve.image.qcow2.check.RepairMode;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.nio.file.Path;

/// Frees the clusters that a crashed writer without a redo log, such as QEMU or a job, has leaked.
public final class LeakedClusters {
  private LeakedClusters() {}

  /// Repairs a layer, which may be frozen and have readers. Leaks endanger no data, so a failure is
  /// only a warning.
  ///
  /// @throws ImageInUseException if a process writes to the layer or merges into it
  public static void free(Context context, Path layer) throws ImageInUseException {
    String reason;
    try (FileStorage file = LayerFiles.unfrozen(layer, LockMode.FILLER)) {
      RedoLogs.local().replay(file);
      // The removal of a reference must be durable before its refcount is lowered.
      file.flush();
      if (Qcow2Check.run(file, CheckOptions.look().withRepair(RepairMode.LEAKS)).sound()) {
        return;
      }
      reason = "its index is damaged";
    } catch (ImageInUseException e) {
      throw e;
    } catch (IOException e) {
      reason = Problems.of(e).reason();
    }
    context
        .config()
        .progress()
        .warning(
            "cannot free the leaked clusters of %s: %s. Run: varve doctor --deep"
                .formatted(layer, reason));
  }
}
