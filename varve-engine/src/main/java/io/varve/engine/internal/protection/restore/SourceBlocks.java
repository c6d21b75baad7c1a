// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection.restore;

import io.varve.engine.integrity.RepairSource;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.SnapshotContent;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/// Offers the source of a restore for the repair of local layers. For one thread.
final class SourceBlocks implements RepairSource, AutoCloseable {
  private final ReplicaReader reader;
  private final Map<UUID, Copy> copies = new HashMap<>();
  private @Nullable Copy current;
  private @Nullable SnapshotContent content;

  private record Copy(String disk, UUID snapshot, long size) {}

  SourceBlocks(ReplicaReader reader) {
    this.reader = reader;
    for (ReplicaDisk disk : reader.list().disks()) {
      disk.snapshots()
          .forEach(
              each -> copies.put(each.origin(), new Copy(disk.name(), each.id(), each.size())));
    }
  }

  @Override
  public boolean read(UUID snapshot, long offset, ByteBuffer dst, BooleanSupplier matches) {
    Copy copy = copies.get(snapshot);
    return copy != null
        && offset + dst.remaining() <= copy.size
        && Problems.guard(
            () -> RestoreFetch.damageOf(() -> open(copy).read(offset, dst.duplicate())) == null)
        && matches.getAsBoolean();
  }

  private SnapshotContent open(Copy copy) {
    if (content == null || !copy.equals(current)) {
      close();
      content = reader.open(copy.disk, copy.snapshot);
      current = copy;
    }
    return content;
  }

  @Override
  public void close() {
    if (content != null) {
      content.close();
      content = null;
    }
  }
}
