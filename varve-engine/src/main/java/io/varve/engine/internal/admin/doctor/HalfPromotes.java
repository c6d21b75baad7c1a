// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.doctor;

import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.qcow2.format.VarveIdentity.Role;
import java.io.IOException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Completes interrupted promotions whose journal is lost. A promotion transfers the shared layers
/// to the clone, top first. If a disk's chain has its own layers below those of its clone, the
/// transfer is incomplete: no finished operation produces such a tree.
final class HalfPromotes {
  private final PoolScan scan;
  private final Map<UUID, FoundLayer> active = new HashMap<>();

  private HalfPromotes(PoolScan scan) {
    this.scan = scan;
    scan.layers().values().stream()
        .filter(layer -> layer.role() == Role.ACTIVE)
        .forEach(layer -> active.put(layer.disk(), layer));
  }

  /// The caller holds the pool's lock.
  static void finish(PoolScan scan) throws IOException {
    HalfPromotes half = new HalfPromotes(scan);
    for (FoundLayer disk : List.copyOf(half.active.values())) {
      half.finish(disk);
    }
  }

  private void finish(FoundLayer disk) throws IOException {
    FoundLayer clone = null;
    int given = 0;
    for (FoundLayer layer : chain(disk)) {
      FoundLayer owner = active.get(layer.disk());
      if (owner == null) {
        continue;
      }
      if (!owner.disk().equals(disk.disk())) {
        if (given > 0) {
          break;
        }
        clone = owner;
      } else if (clone != null && chain(clone).contains(layer)) {
        give(layer, clone);
        given++;
      }
    }
    if (clone != null && given > 0) {
      scan.found(
          clone.file(),
          ("the promotion of clone '%s' was interrupted: disk '%s' still owned some of"
                  + " the snapshots")
              .formatted(scan.diskName(clone), scan.diskName(disk)),
          "It is now complete.");
    }
  }

  private void give(FoundLayer layer, FoundLayer clone) throws IOException {
    VarveIdentity given = layer.identity().withDisk(clone.disk(), scan.diskName(clone));
    LayerFiles.relabel(layer.file(), layer.id(), _ -> given);
    scan.layers().put(layer.id(), layer.with(given));
  }

  /// A layer's chain, top first.
  private List<FoundLayer> chain(FoundLayer top) {
    List<FoundLayer> chain = new ArrayList<>();
    for (FoundLayer at = top; at != null && chain.size() <= scan.layers().size(); ) {
      chain.add(at);
      at = beneath(at);
    }
    return chain;
  }

  private @Nullable FoundLayer beneath(FoundLayer layer) {
    UUID parent = layer.parent();
    return parent == null ? null : scan.layers().get(parent);
  }
}
