// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Ownership;
import io.varve.engine.internal.store.tree.Layers;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;

/// The owners of the layers that a boot test reads. libvirt gives backing files to QEMU's user and
/// never returns them, which would lock the unprivileged owner of a replica out of its pool.
record BackingOwners(Map<Path, Ownership> owners) {
  static BackingOwners of(Context context, BootableSnapshot snapshot) throws IOException {
    Map<Path, Ownership> owners = new HashMap<>();
    for (BootableSnapshot.Member member : snapshot.disks()) {
      UUID top = member.snapshot().layer();
      for (LayerRow layer : context.read(tx -> Layers.chain(tx, Layers.require(tx, top)))) {
        Path file = member.disk().poolDir().file(layer);
        if (Files.exists(file)) {
          owners.put(file, Ownership.of(file));
        }
      }
    }
    // Root loses nothing, and another VM may be starting on the same files.
    owners.values().removeIf(owner -> owner.user() == 0 && owner.group() == 0);
    return new BackingOwners(Ownership.isPrivileged() ? owners : Map.of());
  }

  /// Call it once QEMU has opened the files or has failed to start. Only the first call has an
  /// effect.
  void restore() throws IOException {
    for (Path file : List.copyOf(owners.keySet())) {
      try {
        Objects.requireNonNull(owners.remove(file)).giveOwnerTo(file);
      } catch (NoSuchFileException _) {
        // It was merged away.
      }
    }
  }
}
