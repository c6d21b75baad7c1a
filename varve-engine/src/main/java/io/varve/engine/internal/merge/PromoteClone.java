// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.merge;

import io.varve.engine.AlreadyExistsException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.journal.StepListOperation;
import io.varve.engine.internal.journal.Steps;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.pool.LayerFiles;
import io.varve.engine.internal.pool.PoolSite;
import io.varve.engine.internal.tree.Family;
import io.varve.engine.internal.tree.Layers;
import io.varve.engine.internal.tree.Resolver;
import io.varve.image.qcow2.Qcow2Layer;
import io.varve.image.storage.FileAccess;
import io.varve.image.storage.FileStorage;
import io.varve.image.storage.LockMode;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;

/// Swaps who owns the layers that a fast clone shares with the disk it was made from: their headers
/// say that they are the clone's, from the uppermost down. No data moves, and both disks may be in
/// use.
///
/// Recovery goes on; an operation that failed is undone. Where the catalog was lost in the midst,
/// the rescan finds the rest ([io.varve.engine.internal.doctor.HalfPromotes]).
public final class PromoteClone extends StepListOperation<PromoteClone.Promotion> {
  /// @param clone_ that gets layers
  /// @param layers that it gets from their owner
  record Promotion(UUID clone_, UUID owner, List<UUID> layers) {}

  public PromoteClone(Context context, Journal journal) {
    super("clone-promote", Promotion.class, context, journal);
  }

  /// Promotes a clone, under the family's lock.
  ///
  /// @throws io.varve.image.ImageInUseException if a merge is at work on one of the layers; nothing
  ///   has changed then
  public PromotePlan promote(Resolver.Found found) throws IOException {
    PoolSite site = found.site();
    PromotePlan plan =
        PromotePlan.of(context.read(tx -> Family.read(tx, found.disk().family())), found.disk());
    requireNoFlatten(site, found.disk());
    requireNoFlatten(site, plan.owner());
    requireNoClash(found, plan);
    for (LayerRow layer : plan.layers()) {
      // A merge claims its layers under the family's lock: none comes between.
      FileStorage.open(site.file(layer), FileAccess.READ_ONLY, LockMode.FILLER).close();
    }
    List<UUID> layers = plan.layers().stream().map(LayerRow::id).toList();
    run(site, found.disk().family(), new Promotion(plan.taker().id(), plan.owner().id(), layers));
    return plan;
  }

  /// A job that cuts the clone loose would find that there is nothing to cut. One that does so to
  /// the other disk could find that disk's layers on both sides of the cut.
  private void requireNoFlatten(PoolSite site, DiskRow disk) {
    for (JobRow job : context.read(tx -> tx.jobsOfFamily(disk.pool(), disk.family()))) {
      if (FlattenJob.isFor(job, disk)) {
        throw new RefusedException(
            ProblemCode.CONFLICT,
            "a flatten job is pending for disk '%s/%s'".formatted(site.row().name(), disk.name()),
            "Run it (varve job run), or cancel it: varve job cancel " + job.id());
      }
    }
  }

  private void requireNoClash(Resolver.Found found, PromotePlan plan) throws IOException {
    List<String> taken = new ArrayList<>();
    context.read(tx -> tx.snapshots(found.disk().id())).forEach(row -> taken.add(row.name()));
    LayerRow active = Layers.active(context, found.disk());
    try (Qcow2Layer layer = LayerFiles.openToLook(found.site().file(active))) {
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
