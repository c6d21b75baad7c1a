// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.core;

import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Resolves disk IDs.
final class DisksById {
  private DisksById() {}

  /// Omits the disks that do not exist.
  static List<ResolvedDisk> find(Context context, List<UUID> ids) {
    return context.read(tx -> {
      List<ResolvedDisk> found = new ArrayList<>();
      for (UUID id : ids) {
        tx.disk(id)
            .flatMap(disk ->
                tx.pool(disk.pool()).map(pool -> new ResolvedDisk(new PoolDirectory(pool), disk)))
            .ifPresent(found::add);
      }
      return found;
    });
  }
}
