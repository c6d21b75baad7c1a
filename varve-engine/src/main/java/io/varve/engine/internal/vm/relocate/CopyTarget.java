// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.Overlays;
import io.varve.image.qcow2.Qcow2CreateOptions;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Path;
import java.util.UUID;

/// The empty layer into which a hypervisor copies an active layer.
final class CopyTarget {
  private CopyTarget() {}

  /// Creates it durably, with the backing file name, the disk, the owner and the mode of `source`.
  static void create(Fence fence, Path target, UUID targetId, Path source, UUID sourceId)
      throws IOException {
    try (Qcow2Layer old = LayerFiles.openToInspect(source)) {
      if (old.info().snapshots() > 0) {
        throw new RefusedException(
            ProblemCode.HAS_COMPUTE_SNAPSHOTS,
            "a block copy of %s would lose its internal snapshots".formatted(source),
            "Delete them, or make them storage snapshots, which two hosts can do only with a"
                + " witness: varve vm take-in VM");
      }
      Qcow2CreateOptions options =
          Overlays.shape(fence.poolDir(), old.info(), old.size())
              .withIdentity(renamed(LayerFiles.requireLayer(old, sourceId), targetId));
      LayerFiles.make(
          fence, target, old.backing().map(options::withBacking).orElse(options), source, null);
    }
    Directories.flush(fence.poolDir().folder());
  }

  private static VarveIdentity renamed(VarveIdentity own, UUID id) {
    return new VarveIdentity(
        id,
        own.parentId(),
        own.diskId(),
        own.diskName(),
        own.role(),
        own.snapshotName(),
        own.snapshotId(),
        own.createdEpochMillis(),
        own.frozenEpochMillis(),
        own.unknown());
  }
}
