// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.JobRun;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// The temporary snapshot behind a full clone that starts as a fast clone. It is deleted once the
/// clone is flattened, unless a user has since renamed, held or cloned it.
public final class TakenSnapshot {
  private final Context context;
  private final Reaper reaper;

  TakenSnapshot(Context context, Reaper reaper) {
    this.context = context;
    this.reaper = reaper;
  }

  /// @param layer the snapshot's layer
  void release(JobRun job, UUID layer) throws IOException {
    Optional<Long> freed = Optional.empty();
    while (freed.isEmpty()) {
      LayerRow row = context.read(tx -> tx.layer(layer)).orElse(null);
      if (row == null) {
        return;
      }
      freed = job.alone(row.family(), () -> delete(job, row));
    }
    job.freed(freed.get());
  }

  /// Returns the bytes freed, or empty to retry: the layer moved to another family before the lock
  /// was acquired, or its file records a hold.
  private Optional<Long> delete(JobRun job, LayerRow row) throws IOException {
    UUID family = row.family();
    LayerRow now = context.read(tx -> tx.layer(row.id())).orElse(null);
    if (now != null && !now.family().equals(family)) {
      return Optional.empty();
    }
    Optional<SnapshotRow> found =
        context.read(tx ->
            unneeded(tx, row.id())
                .filter(each -> RemarkRow.isFrom(tx, row.pool(), each, RemarkRow.Origin.CLONE)));
    if (found.isEmpty()) {
      return Optional.of(0L);
    }
    SnapshotRow name = found.get();
    if (LayerFiles.isHeld(job.poolDir(), name)) {
      return Optional.empty();
    }
    String disk = context.read(tx -> tx.disk(name.disk())).map(DiskRow::name).orElse("");
    return Optional.of(
        reaper
            .delete(job.poolDir(), family, List.of(name), List.of(disk + "@" + name.name()))
            .freedBytes());
  }

  /// The layer's snapshot, if it is automatic and has no hold and no clones. Earlier releases
  /// derived that flag from the name, so a caller that did not take the snapshot itself must also
  /// check its [RemarkRow.Origin].
  public static Optional<SnapshotRow> unneeded(CatalogTx tx, UUID layer) {
    return tx.snapshotOfLayer(layer)
        .filter(name -> name.automatic() && tx.hold(name.id()).isEmpty())
        .filter(name ->
            tx.children(layer).stream().allMatch(child -> child.disk().equals(name.disk())));
  }
}
