// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.merge;

import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.journal.StepListOperation;
import io.varve.engine.internal.journal.Steps;
import io.varve.engine.internal.open.OpenRun;
import io.varve.engine.internal.pool.ChainIndexes;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.tree.Layers;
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

/// The last steps of a merge, once the layer that stays holds everything, durably. Its header names
/// what lies beneath the run as its base, and says that it is the uppermost layer, in one step:
/// from here on nobody needs the others. If it was not the uppermost, it takes that one's place.
///
/// A program that had the files open reads on in them, by what they held before and after alike.
///
/// Where the header was not changed, nothing has happened, and the job commits again. So it does
/// where a lower layer was to take the place of the uppermost and has not: after a crash a VM may
/// write to the old file. The lower one becomes a layer beneath it again, with all that it holds.
public final class MergeCommit extends StepListOperation<MergeCommit.Merged> {
  /// @param top the uppermost layer of the run
  /// @param gone the others
  /// @param kept whose file holds everything
  /// @param parent what lies beneath the run
  record Merged(UUID top, List<UUID> gone, UUID kept, @Nullable UUID parent) {}

  public MergeCommit(Context context, Journal journal) {
    super("layer-merge", Merged.class, context, journal);
  }

  /// Under the family's lock. False, having changed nothing, if the tree is another meanwhile.
  boolean commit(PoolSite site, OpenRun run) throws IOException {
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
        site,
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
    VarveIdentity said = LayerFiles.requireLayer(run.topLayer(), top.id());
    VarveIdentity own = context.read(tx -> RetireLayer.told(tx, top.id(), said));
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
      // The program that merged knew whether the side file was right of these layers; nobody does
      // any more.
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

  /// True if the layer that stays lies beneath the uppermost as before the merge.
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

  /// It needs none of the layers beneath it that were to go.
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
    new ChainIndexes(context).lost(steps.site(), steps.family(), it.gone);
  }

  /// What a layer has to say of itself that was to take the place of the uppermost and has not.
  public static VarveIdentity beneath(VarveIdentity uppermost, UUID layer) {
    long created = uppermost.createdEpochMillis();
    return VarveIdentity.active(
            layer, uppermost.parentId(), uppermost.diskId(), uppermost.diskName(), created)
        .asRetired(created);
  }
}
