// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.clone;

import io.varve.engine.Clones;
import io.varve.engine.DiskAddress;
import io.varve.engine.DiskMoment;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.JobRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.core.CopySource;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.disk.integrity.CopyVerifier;
import io.varve.engine.internal.disk.merge.FlattenJob;
import io.varve.engine.internal.disk.merge.FlattenPlan;
import io.varve.engine.internal.disk.merge.PromoteClone;
import io.varve.engine.internal.disk.merge.PromotePlan;
import io.varve.engine.internal.disk.snapshot.DiskMoments;
import io.varve.engine.internal.disk.snapshot.storage.DiskSnapshots;
import io.varve.engine.internal.disk.space.DiskViews;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.store.tree.Standing;
import io.varve.engine.model.CloneOutcome;
import io.varve.engine.model.FlattenPreview;
import io.varve.engine.model.InstantClone;
import io.varve.engine.model.PromoteOutcome;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.policy.Verb;
import io.varve.engine.text.Names;
import io.varve.image.op.internal.CompareOp;
import java.io.IOException;
import java.util.List;
import java.util.UUID;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/// Creates, flattens and promotes clones.
public final class ClonesImpl implements Clones {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final Sources sources;
  private final DiskViews diskViews;

  private final CloneLinked cloneLinked;
  private final MakeDisk makeDisk;
  private final PromoteClone promote;
  private final FlattenJob flatten;
  private final CopySource copies;
  private final DiskSnapshots diskSnapshots;
  private final DiskMoments moments;

  public ClonesImpl(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      Sources sources,
      DiskViews diskViews,
      CloneLinked cloneLinked,
      MakeDisk makeDisk,
      PromoteClone promote,
      FlattenJob flatten,
      DiskMoments moments,
      DiskSnapshots diskSnapshots) {
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.sources = sources;
    this.diskViews = diskViews;

    this.cloneLinked = cloneLinked;
    this.makeDisk = makeDisk;
    this.promote = promote;
    this.flatten = flatten;
    this.copies = new CopySource(context);
    this.diskSnapshots = diskSnapshots;
    this.moments = moments;
  }

  @Override
  public CloneOutcome fast(DiskAddress source, String newName) {
    return fast(source, List.of(newName)).getFirst();
  }

  @Override
  public List<CloneOutcome> fast(DiskAddress source, List<String> newNames) {
    return fast(source, newNames, newNames.stream().map(_ -> context.newId()).toList());
  }

  /// Creates fast clones with IDs that the caller has journaled.
  public List<CloneOutcome> fast(DiskAddress source, List<String> newNames, List<UUID> ids) {
    if (newNames.isEmpty()) {
      throw new InvalidRequestException(
          ProblemCode.INVALID_REQUEST, "no name for the new disk", "Give at least one.");
    }
    newNames.forEach(name -> Names.check("disk", name));
    return source.snapshot() == null
        ? operations.onDisk(source, found -> fast(found, source, newNames, ids))
        : operations.onSnapshots(source, found -> fast(found, source, newNames, ids));
  }

  private List<CloneOutcome> fast(
      ResolvedDisk found, DiskAddress source, List<String> names, List<UUID> disks)
      throws IOException {
    Policy.require(context, found.poolDir(), Verb.FAST_CLONE);
    new FreeNames(context).requireForDisks(found.poolDir(), names);
    FreeSpaceGuard.requireForLayer(context, found.poolDir());
    boolean taken = source.snapshot() == null;
    String snapshot =
        taken ? diskSnapshots.takeForClone(found, names.getFirst()) : requireStorage(found, source);
    SnapshotRow row = resolver.storageSnapshot(found.disk(), source.diskOnly().at(snapshot));
    LayerRow base = context.read(tx -> Layers.require(tx, row.layer()));
    if (!taken) {
      // Taking a snapshot would already have checked the chain.
      Standing.require(context, found.poolDir(), base);
    }
    cloneLinked.make(found.poolDir(), base, names, disks);
    String from = found.address() + "@" + snapshot;
    return diskViews.ofNew(found.poolDir(), disks).stream()
        .map(view -> new CloneOutcome(view, from, taken, 0, 0, 0))
        .toList();
  }

  @Override
  public InstantClone instant(DiskAddress source, String newName) {
    Names.check("disk", newName);
    return (source.snapshot() == null ? operations : operations.includingMirrors())
        .onDisk(
            source,
            found -> {
              Policy.require(context, found.poolDir(), Verb.FULL_CLONE);
              CloneOutcome made =
                  fast(found, source, List.of(newName), List.of(context.newId())).getFirst();
              UUID job = context.read(tx -> queueFill(tx, found, newName, made));
              return new InstantClone(made, job);
            });
  }

  private UUID queueFill(CatalogTx tx, ResolvedDisk found, String name, CloneOutcome made) {
    DiskRow disk = tx.disk(found.poolDir().row().id(), name).orElseThrow();
    UUID taken = made.snapshotTaken() ? Layers.require(tx, disk.activeLayer()).parent() : null;
    return queueFlatten(tx, made.disk().address(), disk, taken);
  }

  /// Queues the job that flattens a fast clone, unless it has one or is independent. The job copies
  /// into a temporary snapshot of the clone, because locking its active layer would keep its VM
  /// from starting.
  public void flattenLater(DiskAddress clone) {
    operations.onDisk(
        clone,
        found -> {
          DiskRow disk = found.disk();
          UUID lowest =
              context
                  .read(tx -> FlattenPlan.lowest(Family.of(tx.layersOfFamily(disk.family())), disk))
                  .orElse(null);
          if (lowest == null) {
            return false;
          }
          if (lowest.equals(disk.activeLayer())) {
            diskSnapshots.takeForClone(found, disk.name());
          }
          context.read(tx -> queueFlatten(tx, found.address(), disk, lowest));
          return true;
        });
  }

  private String requireStorage(ResolvedDisk found, DiskAddress source) {
    SnapshotRow row = resolver.storageSnapshot(found.disk(), source);
    if (row.kind() != SnapshotKind.STORAGE) {
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "'" + source + "' is a compute snapshot, which cannot back a fast clone",
          "Create a full clone of it: varve clone full " + source + " NEW.");
    }
    return row.name();
  }

  @Override
  public CloneOutcome full(DiskAddress source, String newName, @Nullable String targetPool) {
    return full(source, newName, targetPool, context.newId());
  }

  /// Creates a full clone with an ID that the caller has journaled.
  public CloneOutcome full(
      DiskAddress source, String newName, @Nullable String targetPool, UUID id) {
    Names.check("disk", newName);
    return Problems.guard(() -> {
      try (DiskMoment moment = moments.of(source);
          Sources.Opened from = open(moment.address())) {
        ResolvedDisk found = resolver.disk(source);
        PoolDirectory target = targetPool == null ? found.poolDir() : resolver.pool(targetPool);
        Policy.require(context, target, Verb.FULL_CLONE);
        CopyVerifier.verifyAll(context, found, moment.address());
        return full(from, source, found, newName, target, id);
      }
    });
  }

  /// True if a disk reads the same as a snapshot. Reads the data of both.
  public boolean hasSameContent(DiskAddress snapshot, DiskAddress disk) throws IOException {
    try (DiskMoment moment = moments.of(snapshot);
        Sources.Opened one = open(moment.address());
        Sources.Opened other = open(disk)) {
      return one.chain().size() == other.chain().size()
          && CompareOp.firstDifference(one.chain(), other.chain(), context.progress("compare"))
              .isEmpty();
    }
  }

  private Sources.Opened open(DiskAddress source) {
    return operations.opening(
        source, found -> sources.open(found, source, false, UnaryOperator.identity()));
  }

  private CloneOutcome full(
      Sources.Opened from,
      DiskAddress source,
      ResolvedDisk found,
      String newName,
      PoolDirectory target,
      UUID id)
      throws IOException {
    target.requirePresent();
    MakeDisk.Plan plan = makeDisk.plan(target, newName, false).withDisk(id);
    CopySource.Copied copied =
        operations.inPool(
            target,
            plan.family(),
            () -> makeDisk.make(plan, copies.toDisk(from.chain(), from.owner().top(), "clone")));
    String snapshot = source.snapshot() == null ? "" : found.address() + "@" + source.snapshot();
    return copied.outcome(diskViews.of(resolver.again(plan.disk(), source)), snapshot);
  }

  @Override
  public FlattenPreview previewFlatten(DiskAddress disk) {
    return operations.previewing(disk.diskOnly(), found -> flatten.preview(found));
  }

  @Override
  public UUID flatten(DiskAddress disk) {
    return operations
        .includingMirrors()
        .onDisk(
            disk.diskOnly(),
            found -> {
              DiskRow row = found.disk();
              FlattenPlan plan =
                  context.read(tx -> FlattenPlan.of(Family.read(tx, row.family()), row));
              FlattenJob.requireNoneInside(found.poolDir(), plan);
              return context.read(tx ->
                  queueFlatten(tx, found.address(), row, FlattenJob.taken(tx, row).orElse(null)));
            });
  }

  @Override
  public PromoteOutcome promote(DiskAddress clone) {
    return operations.onDisk(
        clone.diskOnly(),
        found -> {
          PromotePlan plan = promote.promote(found);
          return new PromoteOutcome(
              diskViews.of(resolver.again(found.disk().id(), clone)),
              found.poolDir().row().name() + "/" + plan.owner().name(),
              plan.names().reversed().stream().map(SnapshotRow::name).toList());
        });
  }

  private UUID queueFlatten(CatalogTx tx, String shown, DiskRow disk, @Nullable UUID taken) {
    for (JobRow job : tx.jobsOfFamily(disk.pool(), disk.family())) {
      if (FlattenJob.isFor(job, disk)) {
        return job.id();
      }
    }
    JobRow job =
        JobRow.queued(
            context.newId(),
            disk.pool(),
            disk.family(),
            FlattenJob.NAME,
            shown,
            FlattenJob.args(disk, taken).encode(),
            context.now());
    tx.insert(job);
    return job.id();
  }
}
