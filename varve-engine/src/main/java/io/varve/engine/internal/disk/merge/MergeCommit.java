// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.open.OpenRun;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.model.NodeRole;
import io.varve.image.qcow2.format.VarveIdentity;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Commits a merge, once the target layer durably holds all data. One atomic header write gives the
/// target the backing file of the range and the identity of its top layer. The other layers are
/// then obsolete, and a lower target is renamed over the top layer.
///
/// A process that has the old files open keeps reading the same contents from them.
///
/// Recovery rolls back if the header is unchanged, and the job then commits again. It also rolls
/// back if a lower target has not been renamed yet, because a VM may have written to the old top
/// layer since the crash. The target then becomes a backing layer again, and keeps its data.
public final class MergeCommit extends StepListOperation<MergeCommit.Merged> {
  /// @param top the top layer of the range
  /// @param gone the other layers
  /// @param kept the target, whose file holds the merged data
  /// @param parent the backing layer of the range
  record Merged(UUID top, List<UUID> gone, UUID kept, @Nullable UUID parent) {}

  public MergeCommit(Context context, Journal journal) {
    super("layer-merge", Merged.class, context, journal);
  }

  /// Commits under the family's lock. Returns false, without changes, if the layer tree has
  /// changed.
  boolean commit(PoolDirectory poolDir, OpenRun run) throws IOException {
    LayerRow top = context.read(tx -> tx.layer(run.top().id())).orElse(null);
    if (top == null || !context.read(tx -> unchanged(tx, run.rows()))) {
      return false;
    }
    List<LayerRow> gone = run.rows().subList(1, run.rows().size());
    Merged merged =
        new Merged(
            top.id(),
            gone.stream().map(LayerRow::id).toList(),
            run.rows().get(run.keeper()).id(),
            gone.getLast().parent());
    run(
        poolDir,
        top.family(),
        merged,
        steps -> steps.step("switch", () -> switchOver(run, top, merged.parent)));
    return true;
  }

  private static boolean unchanged(CatalogTx tx, List<LayerRow> rows) {
    for (int i = 1; i < rows.size(); i++) {
      LayerRow row = tx.layer(rows.get(i).id()).orElse(null);
      List<LayerRow> children = tx.children(rows.get(i).id());
      boolean same =
          row != null
              && row.role() == NodeRole.RETIRED
              && Objects.equals(row.parent(), rows.get(i).parent())
              && children.size() == 1
              && children.getFirst().id().equals(rows.get(i - 1).id());
      if (!same) {
        return false;
      }
    }
    return true;
  }

  private void switchOver(OpenRun run, LayerRow top, @Nullable UUID parent) throws IOException {
    VarveIdentity header = LayerFiles.requireLayer(run.topLayer(), top.id());
    VarveIdentity own = context.read(tx -> RetireLayer.told(tx, top.id(), header));
    run.keptLayer()
        .setBackingAndIdentity(run.bottomLayer().backing().orElse(null), own.withParent(parent));
  }

  @Override
  protected void list(Steps steps, Merged it) {
    steps
        .onRollback(null, () -> stayBeneath(steps, it))
        .commitPoint(() -> isSwitched(steps, it) && !(steps.crashed() && isBeneath(steps, it)));
    if (!it.kept.equals(it.top)) {
      steps.rename("rename", it.kept, it.top);
    }
    steps.unlinkUnderReaders("unlink", it.gone);
    steps.commit(tx -> {
      tx.update(Layers.require(tx, it.top).withParent(it.parent));
      it.gone.forEach(tx::deleteLayer);
    });
    if (steps.recovering()) {
      // Only the interrupted merge knew whether the chain index was valid for these layers.
      List<UUID> layers = new ArrayList<>(it.gone);
      layers.add(it.top);
      steps.lost(layers);
    }
  }

  private static boolean isSwitched(Steps steps, Merged it) throws IOException {
    Path kept = steps.file(it.kept);
    return LayerFiles.identity(Files.exists(kept) ? kept : steps.file(it.top))
        .filter(own -> own.layerId().equals(it.top))
        .filter(own -> Objects.equals(own.parentId(), it.parent))
        .isPresent();
  }

  /// True if the target is a lower layer that has not replaced the top layer yet.
  private static boolean isBeneath(Steps steps, Merged it) throws IOException {
    if (it.kept.equals(it.top) || !Files.exists(steps.file(it.kept)) || !steps.exists(it.top)) {
      return false;
    }
    if (steps.hasIdentity(it.top, own -> own.withParent(it.parent))) {
      // It has replaced the top layer, and still has its old name too.
      return false;
    }
    for (UUID layer : it.gone) {
      if (!Files.exists(steps.file(layer))) {
        return false;
      }
    }
    return true;
  }

  /// Rolls the target back to a retired layer. It keeps its new backing file, because it no longer
  /// needs the merged layers below it.
  private void stayBeneath(Steps steps, Merged it) throws IOException {
    if (!isBeneath(steps, it)) {
      return;
    }
    Path file = steps.file(it.kept);
    if (isSwitched(steps, it)) {
      LayerRow row = context.read(tx -> Layers.require(tx, it.kept));
      Optional<DiskRow> disk = context.read(tx -> tx.disk(row.disk()));
      LayerFiles.relabel(
          file,
          it.top,
          own ->
              beneath(own, it.kept)
                  .withDisk(row.disk(), disk.map(DiskRow::name).orElse(own.diskName())));
    }
    UUID parent = LayerFiles.identity(file).map(VarveIdentity::parentId).orElse(null);
    context.write(tx -> tx.update(Layers.require(tx, it.kept).withParent(parent)));
    new ChainIndexes(context).lost(steps.poolDir(), steps.family(), it.gone);
  }

  /// The identity to restore in a merge target that did not replace the top layer.
  public static VarveIdentity beneath(VarveIdentity top, UUID layer) {
    long created = top.createdEpochMillis();
    return VarveIdentity.active(layer, top.parentId(), top.diskId(), top.diskName(), created)
        .asRetired(created);
  }
}
