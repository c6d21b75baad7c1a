// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.relocate;

import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.image.ExtentKind;
import io.varve.image.GuestOffset;
import io.varve.image.LayerExtent;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.sparse.HoleMap;
import java.io.IOException;
import java.nio.file.Path;

/// Clusters that a preallocated image maps to holes. QEMU's block copy writes all of them as zeros,
/// so such a file must be frozen under an overlay and copied by Varve.
final class MappedHoles {
  private static final long NEGLIGIBLE = 64L << 20;

  private MappedHoles() {}

  static boolean areMany(Qcow2Layer layer) throws IOException {
    HoleMap holes = HoleMap.forAccounting();
    long sum = 0;
    for (long at = 0; at < layer.size() && sum <= NEGLIGIBLE; ) {
      LayerExtent mapped = layer.lookup(GuestOffset.of(at), layer.size() - at);
      while (mapped.kind() == ExtentKind.DATA && at < mapped.end()) {
        LayerExtent part = holes.lookup(layer, at, mapped.end() - at);
        sum += part.kind() == ExtentKind.DATA ? 0 : part.length();
        at = part.end();
      }
      at = mapped.end();
    }
    return sum > NEGLIGIBLE;
  }

  /// Refuses the block copy of an active layer that has many.
  static void requireFew(Path active, String disk, String vm) throws IOException {
    try (Qcow2Layer layer = LayerFiles.openToInspect(active)) {
      if (areMany(layer)) {
        throw new RefusedException(
            ProblemCode.VM_REFUSED,
            "VM '%s' writes to a preallocated file as disk '%s', and a live copy would fill its holes"
                .formatted(vm, disk),
            "Take a snapshot first, which freezes that file: varve vm snapshot %s@NAME"
                .formatted(vm));
      }
    }
  }
}
