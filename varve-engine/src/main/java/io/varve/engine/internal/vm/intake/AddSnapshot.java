// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.open.Published;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.model.SnapshotKind;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.UUID;

/// Adds a staged layer to a disk as a snapshot beside its active layer. Publishing it is the commit
/// point.
public final class AddSnapshot extends StepListOperation<AddSnapshot.Added> {
  record Added(UUID disk, UUID layer, UUID snapshot, String name, String description) {}

  public AddSnapshot(Context context, Journal journal) {
    super("snapshot-take-in", Added.class, context, journal);
  }

  void add(ResolvedDisk disk, Added it) throws IOException {
    run(
        disk.poolDir(),
        disk.disk().family(),
        it,
        steps -> steps.step("publish", () -> steps.fence().publish(steps.file(it.layer))));
  }

  @Override
  protected void list(Steps steps, Added it) {
    PoolDirectory poolDir = steps.poolDir();
    steps
        .commitPoint(() -> steps.exists(it.layer))
        .step(
            "freeze",
            () -> {
              Directories.flush(poolDir.folder());
              LayerFiles.freeze(steps.file(it.layer));
            })
        .commit(() -> {
          Published layer = Published.of(poolDir, List.of(it.layer));
          return tx -> {
            Optional<UUID> converted =
                tx.snapshot(it.disk, it.name)
                    .filter(row -> row.kind() == SnapshotKind.COMPUTE)
                    .map(SnapshotRow::id);
            RemarkRow before =
                converted
                    .flatMap(RemarkRow.ROWS.in(tx, poolDir.row().id())::get)
                    .orElse(RemarkRow.empty(it.snapshot, it.disk));
            converted.ifPresent(tx::deleteSnapshot);
            layer.insert(tx, poolDir, steps.family());
            new RemarkRow(
                    it.snapshot,
                    it.disk,
                    it.description.isEmpty() ? before.description() : it.description,
                    before.expires(),
                    before.mark())
                .store(tx, poolDir.row().id());
          };
        })
        .frozen(it.layer);
  }
}
