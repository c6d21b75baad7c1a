// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.merge;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.StepListOperation;
import io.varve.engine.internal.store.journal.Steps;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.LayerFiles;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Transfers to a fast clone the layers that it shares with its source disk, by rewriting the owner
/// in their headers, top first. No data is copied, and both disks may be in use.
///
/// Recovery rolls forward after a crash, and back after a failure. If the metadata is lost midway,
/// a rescan completes the promotion ([io.varve.engine.internal.admin.doctor.HalfPromotes]).
public final class PromoteClone extends StepListOperation<PromoteClone.Promotion> {
  /// @param clone_ the new owner
  /// @param layers the layers to transfer from `owner`
  record Promotion(UUID clone_, UUID owner, List<UUID> layers) {}

  public PromoteClone(Context context, Journal journal) {
    super("clone-promote", Promotion.class, context, journal);
  }

  /// Promotes a clone, under the family's lock.
  ///
  /// @throws io.varve.image.ImageInUseException before any change, if a layer is being merged
  public PromotePlan promote(ResolvedDisk found) throws IOException {
    PoolDirectory poolDir = found.poolDir();
    PromotePlan plan =
        PromotePlan.of(context.read(tx -> Family.read(tx, found.disk().family())), found.disk());
    requireNoFlatten(poolDir, found.disk());
    requireNoFlatten(poolDir, plan.owner());
    requireNoClash(found, plan);
    for (LayerRow layer : plan.layers()) {
      // No merge can start after this check, because it would need the family's lock.
      FileStorage.open(poolDir.file(layer), FileAccess.READ_ONLY, LockMode.FILLER).close();
    }
    List<UUID> layers = plan.layers().stream().map(LayerRow::id).toList();
    run(
        poolDir,
        found.disk().family(),
        new Promotion(plan.taker().id(), plan.owner().id(), layers));
    return plan;
  }

  /// After the promotion, a flatten of the clone would have nothing to detach, and a flatten of the
  /// source could split that disk's layers between two families.
  private void requireNoFlatten(PoolDirectory poolDir, DiskRow disk) {
    for (JobRow job : context.read(tx -> tx.jobsOfFamily(disk.pool(), disk.family()))) {
      if (FlattenJob.isFor(job, disk)) {
        throw new RefusedException(
            ProblemCode.CONFLICT,
            "a flatten job is pending for disk '%s/%s'"
                .formatted(poolDir.row().name(), disk.name()),
            "Run it (varve job run), or cancel it: varve job cancel " + job.id());
      }
    }
  }

  private void requireNoClash(ResolvedDisk found, PromotePlan plan) throws IOException {
    List<String> taken = new ArrayList<>();
    context.read(tx -> tx.snapshots(found.disk().id())).forEach(row -> taken.add(row.name()));
    LayerRow active = Layers.active(context, found.disk());
    try (Qcow2Layer layer = LayerFiles.openToInspect(found.poolDir().file(active))) {
      layer.snapshots().list().forEach(inside -> taken.add(inside.name()));
    }
    List<String> clashes = plan.clashes(taken);
    if (!clashes.isEmpty()) {
      throw new AlreadyExistsException(
          ProblemCode.SNAPSHOT_EXISTS,
          "both '%s' and '%s' have snapshots named %s"
              .formatted(found.address(), plan.owner().name(), String.join(", ", clashes)),
          "Rename one of each pair: varve snapshot rename %s@%s NEW-NAME"
              .formatted(found.address(), clashes.getFirst()));
    }
  }

  @Override
  protected void list(Steps steps, Promotion it) {
    DiskRow clone = context.read(tx -> Layers.requireDisk(tx, it.clone_));
    DiskRow owner = context.read(tx -> Layers.requireDisk(tx, it.owner));
    steps
        .commitPoint(steps::crashed)
        .relabel(
            "mark",
            it.layers,
            own -> own.withDisk(clone.id(), clone.name()),
            own -> own.withDisk(owner.id(), owner.name()))
        .commit(tx -> it.layers.forEach(layer -> give(tx, layer, it.clone_)));
  }

  private static void give(CatalogTx tx, UUID id, UUID clone) {
    tx.update(Layers.require(tx, id).withDisk(clone));
    SnapshotRow name = tx.snapshotOfLayer(id).orElse(null);
    if (name != null) {
      HoldRow hold = tx.hold(name.id()).orElse(null);
      tx.deleteSnapshot(name.id());
      tx.insert(name.withDisk(clone));
      if (hold != null) {
        tx.insert(hold);
      }
    }
  }
}
