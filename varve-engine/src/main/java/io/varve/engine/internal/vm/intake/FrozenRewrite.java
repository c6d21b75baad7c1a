// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm.intake;

import io.varve.engine.BusyException;
import io.varve.engine.ProblemCode;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.internal.access.drift.LayerHeaders;
import io.varve.engine.internal.store.pool.ChainIndexes;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.vm.relocate.SourceImage;
import io.varve.engine.model.JobState;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.qcow2.format.VarveIdentity;
import io.varve.image.storage.ImageUse;
import io.varve.image.storage.internal.Directories;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;

/// Rebuilds the frozen layers of a chain that were rebased, or converted and replaced. Each reads
/// as before, so the atomic replacement needs no intent, and a running VM keeps its open file. The
/// layer's checksums show whether it still has the snapshot's data.
record FrozenRewrite(Context context, ResolvedDisk disk) {
  /// Returns a note for each layer. The caller holds the family's lock.
  List<String> run(boolean dryRun) throws IOException {
    List<String> notes = new ArrayList<>();
    LayerRow active = Layers.active(context, disk.disk());
    for (LayerRow layer : context.read(tx -> Layers.chain(tx, active)).reversed()) {
      Path file = disk.poolDir().file(layer);
      if (layer.equals(active) || Files.notExists(file) || ImageUse.of(file).written()) {
        break;
      }
      if (LayerHeaders.isRewritten(file)) {
        if (!dryRun) {
          rewrite(layer, file);
        }
        String name =
            context
                .read(tx -> tx.snapshotOfLayer(layer.id()))
                .map(row -> "@" + row.name())
                .orElse("a deleted snapshot");
        notes.add(
            "the layer of %s is rebuilt with its present content. To compare that with its checksums: varve scrub %s"
                .formatted(name, disk.address()));
      }
    }
    return notes;
  }

  private void rewrite(LayerRow layer, Path file) throws IOException {
    if (context.read(tx -> tx.jobsOfFamily(layer.pool(), layer.family())).stream()
        .anyMatch(job -> job.state() == JobState.RUNNING)) {
      throw new BusyException(
          ProblemCode.BUSY,
          "a job is changing the layers of " + disk.address(),
          "Complete it first: varve job run");
    }
    try (LayerWriter writer = new LayerWriter(context, disk)) {
      SourceImage image = writer.open(file, "qcow2");
      Qcow2Layer old = Objects.requireNonNull(image.qcow2());
      writer.stage(
          old.identity().orElseGet(() -> context.read(tx -> identity(tx, layer))),
          image.view(null),
          image.size(),
          file,
          List.of(old));
      LayerFiles.freeze(writer.fence().staged(file));
      context.step(SwitchIntake.NAME, "rebuild");
      writer.fence().publish(file);
    }
    Directories.flush(disk.poolDir().folder());
    new ChainIndexes(context).lost(disk.poolDir(), layer.family(), List.of(layer.id()));
  }

  private VarveIdentity identity(CatalogTx tx, LayerRow layer) {
    VarveIdentity own =
        VarveIdentity.active(
            layer.id(),
            layer.parent(),
            layer.disk(),
            tx.disk(layer.disk()).orElse(disk.disk()).name(),
            layer.createdMillis());
    long frozen = layer.frozenMillis();
    return tx.snapshotOfLayer(layer.id())
        .map(row ->
            own.asSnapshot(row.name(), row.id(), frozen).withHeld(tx.hold(row.id()).isPresent()))
        .or(() ->
            tx.deletedSnapshots(layer.pool()).stream()
                .filter(row -> row.layer().equals(layer.id()))
                .findFirst()
                .map(row ->
                    own.asSnapshot(row.name(), row.snapshot(), frozen)
                        .asDeleted(row.untilMillis())))
        .orElse(own.asRetired(frozen));
  }
}
