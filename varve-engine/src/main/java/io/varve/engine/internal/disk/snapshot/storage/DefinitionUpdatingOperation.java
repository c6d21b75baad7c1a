// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.StoreException;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.store.journal.Intent;
import io.varve.engine.internal.store.journal.JournaledOperation;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Wraps an operation that replaces a disk's active layer. After its recovery, the stored
/// definitions of stopped VMs are updated to name the current layer.
public record DefinitionUpdatingOperation(
    JournaledOperation operation, Context context, Definitions definitions)
    implements JournaledOperation {
  @Override
  public String name() {
    return operation.name();
  }

  @Override
  public boolean makesFamily() {
    return operation.makesFamily();
  }

  @Override
  public boolean recoversAllDisks() {
    return operation.recoversAllDisks();
  }

  @Override
  public void recover(PoolDirectory poolDir, Intent intent, boolean crashed) throws IOException {
    UUID id = intent.args().id("disk");
    DiskRow before = disk(id);
    operation.recover(poolDir, intent, crashed);
    if (before != null) {
      try {
        definitions.follow(List.of(new ResolvedDisk(poolDir, before)));
      } catch (StoreException e) {
        // Recovery is complete, and must not fail the unrelated command that triggered it.
        System.getLogger("io.varve.engine")
            .log(System.Logger.Level.WARNING, e.reason() + ". " + e.cure());
      }
    }
  }

  private @Nullable DiskRow disk(UUID id) {
    return context.read(tx -> tx.disk(id)).orElse(null);
  }
}
