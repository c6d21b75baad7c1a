// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot.storage;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.StateMismatch;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.image.CorruptImageException;
import io.varve.image.WrongFormatException;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Renames, holds or releases a storage snapshot. Updating the layer's header is the commit point,
/// and does not affect readers such as a running VM.
public final class LabelSnapshot extends StepListOperation<LabelSnapshot.Label> {
  /// @param held whether the snapshot is held afterwards
  /// @param holder the new holder; null keeps an existing one
  record Label(
      UUID layer,
      UUID snapshot,
      String name,
      boolean held,
      @Nullable String holder,
      @Nullable String reason,
      long when) {}

  public LabelSnapshot(Context context, Journal journal) {
    super("snapshot-label", Label.class, context, journal);
  }

  /// Renames a snapshot to an unused name. The caller holds the family's lock.
  public void rename(PoolDirectory poolDir, UUID family, SnapshotRow row, String name, boolean held)
      throws IOException {
    StateMismatch.requireSnapshot(poolDir, context.read(tx -> Layers.require(tx, row.layer())));
    run(poolDir, family, new Label(row.layer(), row.id(), name, held, null, null, 0));
  }

  /// Holds a snapshot, or releases it if `holder` is null. The caller holds the family's lock.
  public void hold(
      PoolDirectory poolDir, UUID family, SnapshotRow row, @Nullable String holder, String reason)
      throws IOException {
    StateMismatch.requireSnapshot(poolDir, context.read(tx -> Layers.require(tx, row.layer())));
    long now = context.now();
    Label label = new Label(row.layer(), row.id(), row.name(), holder != null, holder, reason, now);
    // A lost layer must not keep its replication from ending, or its disk from being deleted.
    if (context.read(tx -> tx.hold(row.id())).isPresent() && isLost(poolDir, row)) {
      context.write(tx -> commit(tx, label));
    } else {
      run(poolDir, family, label);
    }
  }

  private static boolean isLost(PoolDirectory poolDir, SnapshotRow row) throws IOException {
    try {
      LayerFiles.openToInspect(poolDir.file(PoolDirectory.fileName(row.layer()))).close();
      return false;
    } catch (NoSuchFileException | CorruptImageException | WrongFormatException _) {
      return true;
    }
  }

  @Override
  protected void list(Steps steps, Label it) {
    UnaryOperator<VarveIdentity> label =
        own -> own.asSnapshot(it.name, it.snapshot, own.frozenEpochMillis()).withHeld(it.held);
    steps
        .commitPoint(() -> steps.hasIdentity(it.layer, label))
        .relabel("mark", it.layer, label)
        .commit(tx -> commit(tx, it));
  }

  private static void commit(CatalogTx tx, Label it) {
    SnapshotRow row = tx.snapshotOfLayer(it.layer).orElse(null);
    if (row != null) {
      HoldRow hold = tx.hold(row.id()).orElse(null);
      DiskRow disk = Layers.requireDisk(tx, row.disk());
      RemarkRow remark = RemarkRow.of(tx, disk, row.id());
      if (remark.isFrom(RemarkRow.Origin.REVERT, row.name()) && !row.name().equals(it.name)) {
        // A name of the user's keeps the state for good, as --keep-as does.
        remark.withExpiry(null).store(tx, disk.pool());
      }
      tx.deleteSnapshot(row.id());
      tx.insert(row.withName(it.name, row.automatic() && row.name().equals(it.name)));
      if (it.holder != null) {
        tx.insert(new HoldRow(row.id(), it.holder, String.valueOf(it.reason), it.when));
      } else if (hold != null && it.held) {
        tx.insert(hold);
      }
    }
  }
}
