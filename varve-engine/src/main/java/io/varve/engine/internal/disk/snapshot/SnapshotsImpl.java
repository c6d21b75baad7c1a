// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk.snapshot;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.Snapshots;
import io.varve.engine.catalog.DeletedRow;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.HoldRow;
import io.varve.engine.catalog.LayerRow;
import io.varve.engine.catalog.SnapshotRow;
import io.varve.engine.internal.access.job.BeforeSnapshot;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.disk.integrity.OutsideChanges;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.snapshot.compute.ComputeService;
import io.varve.engine.internal.disk.snapshot.storage.DiskSnapshots;
import io.varve.engine.internal.disk.snapshot.storage.LabelSnapshot;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.disk.space.DiskViews;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.disk.space.TreeViews;
import io.varve.engine.internal.store.journal.RevertTargets;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.lifecycle.RestoreRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.Family;
import io.varve.engine.internal.store.tree.FreeNames;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Policy;
import io.varve.engine.internal.store.tree.ResolvedDisk;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.DeleteOutcome;
import io.varve.engine.model.DeletePreview;
import io.varve.engine.model.DeletedView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.HoldView;
import io.varve.engine.model.SnapshotKind;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotRemark;
import io.varve.engine.model.SnapshotTree;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.policy.Verb;
import io.varve.engine.text.Names;
import io.varve.engine.view.DiskRollbacks;
import io.varve.engine.view.NameWithId;
import io.varve.engine.view.Undo;
import io.varve.image.ImageInUseException;
import io.varve.image.qcow2.InternalSnapshot;
import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// The operations on snapshots.
public final class SnapshotsImpl implements Snapshots, DiskRollbacks {
  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final DiskViews diskViews;
  private final TreeViews trees;
  private final SnapshotViews snapshotViews;
  private final RevertDisk revert;
  private final Reaper reaper;
  private final LabelSnapshot label;
  private final UsedDisks usedDisks;
  private final ReplicaHolds replicaHolds;
  private final SnapshotTrash trash;
  private final UndoSnapshots undoSnapshots;
  private final FreeNames names;
  private final ComputeService compute;
  private final DiskSnapshots diskSnapshots;
  private final SnapshotDeletes deletes;
  private final BeforeSnapshot beforeSnapshot;

  public SnapshotsImpl(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      DiskViews diskViews,
      TreeViews trees,
      SnapshotViews snapshotViews,
      RevertDisk revert,
      Reaper reaper,
      LabelSnapshot label,
      UsedDisks usedDisks,
      ReplicaHolds replicaHolds,
      UndoSnapshots undoSnapshots,
      SnapshotDeletes deletes,
      SnapshotTrash trash,
      ComputeService compute,
      DiskSnapshots diskSnapshots,
      BeforeSnapshot beforeSnapshot) {
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.diskViews = diskViews;
    this.trees = trees;
    this.snapshotViews = snapshotViews;
    this.revert = revert;
    this.reaper = reaper;
    this.label = label;
    this.usedDisks = usedDisks;
    this.replicaHolds = replicaHolds;
    this.trash = trash;
    this.undoSnapshots = undoSnapshots;
    this.names = new FreeNames(context);
    this.compute = compute;
    this.diskSnapshots = diskSnapshots;
    this.deletes = deletes;
    this.beforeSnapshot = beforeSnapshot;
  }

  @Override
  public SnapshotView create(DiskAddress disk, String name, SnapshotKindChoice choice) {
    return take(disk, name, choice, PendingRemark.NONE);
  }

  @Override
  public SnapshotView create(
      DiskAddress disk, String name, SnapshotKindChoice choice, SnapshotRemark remark) {
    return take(disk, name, choice, PendingRemark.of(remark, context.config().clock().instant()));
  }

  public SnapshotView take(
      DiskAddress disk, String name, SnapshotKindChoice choice, PendingRemark remark) {
    Names.check("snapshot", name);
    Problems.guard(() -> beforeSnapshot.prepare(List.of(resolver.disk(disk.diskOnly()))));
    return operations.onDisk(
        disk.diskOnly(),
        found -> {
          RestoreRow.requireComplete(context, found.disk());
          SnapshotKind kind = kind(found.poolDir(), choice);
          Policy.require(
              context,
              found.poolDir(),
              kind == SnapshotKind.STORAGE ? Verb.STORAGE_SNAPSHOT : Verb.COMPUTE_SNAPSHOT);
          names.require(found, name);
          FreeSpaceGuard.requireForLayer(context, found.poolDir());
          if (kind == SnapshotKind.STORAGE) {
            diskSnapshots.take(found, name, remark);
          } else {
            compute.create(found, name, remark);
          }
          return snapshotViews.created(again(found, disk), disk.at(name));
        });
  }

  private static SnapshotKind kind(PoolDirectory poolDir, SnapshotKindChoice choice) {
    return switch (choice) {
      case STORAGE -> SnapshotKind.STORAGE;
      case COMPUTE -> SnapshotKind.COMPUTE;
      case AUTO -> poolDir.virtual() ? SnapshotKind.STORAGE : SnapshotKind.COMPUTE;
    };
  }

  private ResolvedDisk again(ResolvedDisk found, DiskAddress address) {
    return resolver.again(found.disk().id(), address);
  }

  @Override
  public SnapshotTree tree(DiskAddress disk, boolean withSpace) {
    return Problems.guard(() -> trees.tree(operations.look(disk), withSpace));
  }

  @Override
  public List<SnapshotView> list(DiskAddress disk) {
    return Problems.guard(
        () -> EngineCall.withCachedRows(() -> snapshotViews.list(operations.look(disk))));
  }

  /// Like [#list], but fails instead of leaving out the compute snapshots of an unreadable image.
  public List<SnapshotView> listComplete(DiskAddress disk) {
    return Problems.guard(
        () -> EngineCall.withCachedRows(() -> snapshotViews.listComplete(operations.look(disk))));
  }

  @Override
  public SnapshotView show(DiskAddress snapshot) {
    return Problems.guard(() -> snapshotViews.show(operations.look(snapshot), snapshot));
  }

  @Override
  public DiskView revert(DiskAddress snapshot, @Nullable String keepAs) {
    Instant until = keepAs == null ? context.config().clock().instant().plus(Undo.PERIOD) : null;
    return revertDisk(snapshot, keepAs, until).disk;
  }

  @Override
  public DiskView revertAndDiscard(DiskAddress snapshot) {
    return revertDisk(snapshot, null, null).disk;
  }

  @Override
  public Undo revert(DiskAddress snapshot, @Nullable String keepAs, @Nullable Instant keepUntil) {
    return revertDisk(snapshot, keepAs, keepUntil).undo;
  }

  @Override
  public Undo previewUndo(DiskAddress snapshot) {
    return Problems.guard(() -> planUndo(operations.look(snapshot), snapshot));
  }

  private Undo planUndo(ResolvedDisk found, DiskAddress snapshot) throws IOException {
    String name = Resolver.snapshotName(snapshot);
    return storageRow(found, name).isPresent()
        ? undoSnapshots.plan(found, name, false)
        : undoSnapshots.plan(found, internal(found, snapshot).name(), true);
  }

  @Override
  public Set<UUID> undoSnapshots(DiskAddress disk) {
    DiskRow row = resolver.disk(disk.diskOnly()).disk();
    return context.read(tx -> RemarkRow.undoSnapshots(tx, row));
  }

  private record Reverted(DiskView disk, Undo undo) {}

  private Reverted revertDisk(
      DiskAddress snapshot, @Nullable String keepAs, @Nullable Instant keepUntil) {
    String name = Resolver.snapshotName(snapshot);
    if (keepAs != null) {
      Names.check("snapshot", keepAs);
    }
    requireUnmodified(operations.look(snapshot), name);
    return operations.onDisk(
        snapshot,
        found -> {
          usedDisks.requireNoGuest(found, name);
          if (keepAs != null) {
            names.require(found, keepAs);
            FreeSpaceGuard.requireForLayer(context, found.poolDir());
          }
          Undo undo =
              keepAs != null
                  ? Undo.keptAs(keepAs)
                  : keepUntil == null ? Undo.NONE : planUndo(found, snapshot);
          PendingRemark remark = PendingRemark.replaced(keepUntil);
          Optional<SnapshotRow> row = storageRow(found, name);
          if (row.isPresent()) {
            revertStorage(found, row.get(), undo.keepAs(), remark);
            reaper.collect(found.poolDir(), found.disk().family(), false);
          } else {
            compute.revert(found, internal(found, snapshot), undo.keepAs(), remark);
          }
          undoSnapshots.warnIfLost(found.address(), undo);
          return new Reverted(diskViews.of(again(found, snapshot)), undo);
        });
  }

  private void requireUnmodified(ResolvedDisk found, String name) {
    storageRow(found, name)
        .ifPresent(row ->
            Problems.guard(() -> {
              new OutsideChanges(context, found.poolDir()).requireNone(row.layer());
              return true;
            }));
  }

  private void revertStorage(
      ResolvedDisk found, SnapshotRow row, @Nullable String keepAs, PendingRemark remark)
      throws IOException {
    LayerRow target = context.read(tx -> Layers.require(tx, row.layer()));
    try {
      revert.revert(found, target, keepAs, remark);
    } catch (ImageInUseException e) {
      throw usedDisks.refusal(found, row.name(), e);
    }
  }

  private Optional<SnapshotRow> storageRow(ResolvedDisk found, String name) {
    return context
        .read(tx -> tx.snapshot(found.disk().id(), name))
        .filter(row -> row.kind() == SnapshotKind.STORAGE);
  }

  InternalSnapshot internal(ResolvedDisk found, DiskAddress snapshot) throws IOException {
    return deletes.internal(found, snapshot);
  }

  @Override
  public DeleteOutcome delete(DiskAddress snapshot) {
    return delete(List.of(snapshot));
  }

  @Override
  public DeleteOutcome delete(List<DiskAddress> snapshots) {
    return delete(snapshots, null);
  }

  @Override
  public DeleteOutcome delete(List<DiskAddress> snapshots, @Nullable Duration grace) {
    return deletes.delete(snapshots, grace);
  }

  @Override
  public List<DeletedView> deleted(@Nullable DiskAddress disk) {
    return Problems.guard(() -> trash.list(disk == null ? null : operations.look(disk.diskOnly())));
  }

  @Override
  public SnapshotView undelete(DiskAddress snapshot, @Nullable String newName) {
    return undelete(List.of(snapshot), newName).getFirst();
  }

  /// Like [#undelete(DiskAddress, String)], for one snapshot on each of several disks.
  public List<SnapshotView> undelete(List<DiskAddress> snapshots, @Nullable String newName) {
    if (newName != null) {
      Names.check("snapshot", newName);
    }
    return changeAll(
        snapshots,
        (found, snapshot) -> {
          DeletedRow row = trash.require(found, NameWithId.parse(Resolver.snapshotName(snapshot)));
          String name = newName == null ? row.name() : newName;
          names.require(found, name, "Recover it under another name (--as NEW-NAME).");
          return () -> trash.undelete(found, row, name);
        });
  }

  /// Checks a change to a snapshot of a locked disk, and returns the work that makes it.
  private interface Change<T> {
    Problems.Body<T> prepare(ResolvedDisk found, DiskAddress snapshot) throws IOException;
  }

  /// Locks the disks, and checks all snapshots before it changes them in their order.
  private <T> List<T> changeAll(List<DiskAddress> snapshots, Change<T> change) {
    OperationRunner.OnDisks<List<T>> action =
        disks -> {
          List<Problems.Body<T>> prepared = new ArrayList<>();
          for (int i = 0; i < snapshots.size(); i++) {
            prepared.add(change.prepare(disks.get(i), snapshots.get(i)));
          }
          List<T> results = new ArrayList<>();
          for (Problems.Body<T> each : prepared) {
            results.add(each.run());
          }
          return results;
        };
    OperationRunner runner = operations.includingMirrors();
    return snapshots.size() == 1
        ? runner.onDisk(snapshots.getFirst(), found -> action.run(List.of(found)))
        : runner.onDisks(snapshots.stream().map(DiskAddress::diskOnly).toList(), action);
  }

  private Family family(DiskRow disk) {
    return context.read(tx -> Family.read(tx, disk.family()));
  }

  @Override
  public DeletePreview preview(List<DiskAddress> snapshots) {
    return deletes.preview(snapshots);
  }

  @Override
  public void requireDeletable(List<DiskAddress> snapshots, @Nullable Duration grace) {
    deletes.requireDeletable(snapshots, grace);
  }

  @Override
  public List<List<DiskAddress>> related(List<DiskAddress> snapshots) {
    return Problems.guard(() -> deletes.related(snapshots));
  }

  @Override
  public List<DiskAddress> select(DiskAddress address) {
    return Problems.guard(() -> {
      DiskRow disk = resolver.disk(address).disk();
      return new SnapshotRange(family(disk), disk, address).select();
    });
  }

  @Override
  public HoldView hold(DiskAddress snapshot, String holder, String reason) {
    return hold(List.of(snapshot), holder, reason).getFirst();
  }

  /// Holds one snapshot on each of several disks. Those that this holder already holds stay as they
  /// are, unless that is all of them.
  public List<HoldView> hold(List<DiskAddress> snapshots, String holder, String reason) {
    Names.checkText("holder", holder);
    Names.checkText("reason", reason);
    List<DiskAddress> held = new ArrayList<>();
    return changeAll(
        snapshots,
        (found, snapshot) -> {
          SnapshotRow row = requireStorage(found, snapshot);
          String address = found.address() + "@" + row.name();
          HoldRow own =
              context
                  .read(tx -> tx.hold(row.id()))
                  .filter(hold -> hold.holder().equals(holder))
                  .orElse(null);
          if (own != null && held.size() < snapshots.size() - 1) {
            held.add(snapshot);
            return () -> Holds.view(context, address, own);
          }
          // A replica takes its hold back when this one is released.
          if (!Holds.isOfReplica(context, found.poolDir(), row)) {
            Holds.requireFree(context, found, List.of(row));
          }
          return () -> {
            label.hold(found.poolDir(), found.disk().family(), row, holder, reason);
            return Holds.view(
                context, address, context.read(tx -> tx.hold(row.id())).orElseThrow());
          };
        });
  }

  @Override
  public void release(DiskAddress snapshot) {
    release(List.of(snapshot));
  }

  /// Releases one snapshot on each of several disks, and returns their addresses.
  public List<DiskAddress> release(List<DiskAddress> snapshots) {
    return changeAll(
        snapshots,
        (found, snapshot) -> {
          SnapshotRow row = requireStorage(found, snapshot);
          return () -> {
            replicaHolds.release(found, row);
            return DiskAddress.parseDisk(found.address()).at(row.name());
          };
        });
  }

  @Override
  public List<HoldView> holds(DiskAddress disk) {
    return Problems.guard(() -> {
      ResolvedDisk found = operations.look(disk);
      List<HoldView> views = new ArrayList<>();
      for (SnapshotRow row : context.read(tx -> tx.snapshots(found.disk().id()))) {
        // A view needs a transaction of its own to hide other pools.
        context
            .read(tx -> tx.hold(row.id()))
            .ifPresent(
                hold -> views.add(Holds.view(context, found.address() + "@" + row.name(), hold)));
      }
      return views;
    });
  }

  @Override
  public SnapshotView rename(DiskAddress snapshot, String newName) {
    return rename(List.of(snapshot), newName).getFirst();
  }

  /// Renames one snapshot on each of several disks, in their order.
  public List<SnapshotView> rename(List<DiskAddress> snapshots, String newName) {
    Names.check("snapshot", newName);
    return changeAll(
        snapshots,
        (found, snapshot) -> {
          SnapshotRow row = requireStorage(found, snapshot);
          names.require(found, newName);
          RevertTargets.requireUnneeded(
              context.read(tx -> RevertTargets.of(tx, found.disk())), found.address(), row.name());
          boolean held = Holds.find(context, found.poolDir(), row).isPresent();
          return () -> {
            label.rename(found.poolDir(), found.disk().family(), row, newName, held);
            return snapshotViews.show(found, snapshot.diskOnly().at(newName));
          };
        });
  }

  /// @param address its snapshot may be a [NameWithId]
  private SnapshotRow requireStorage(ResolvedDisk found, DiskAddress address) throws IOException {
    NameWithId wanted = NameWithId.parse(Resolver.snapshotName(address));
    DiskAddress snapshot = address.diskOnly().at(wanted.name());
    Optional<SnapshotRow> row = storageRow(found, wanted.name());
    if (row.isPresent() && !wanted.accepts(row.get().id())) {
      throw NameWithId.replaced(ProblemCode.SNAPSHOT_NOT_FOUND, "snapshot '" + snapshot + "'");
    }
    if (row.isEmpty()) {
      internal(found, snapshot);
      throw new RefusedException(
          ProblemCode.NOT_ALLOWED_HERE,
          "'"
              + snapshot
              + "' is a compute snapshot, stored inside an image that other programs can change",
          "Only storage snapshots can be held or renamed.");
    }
    return row.get();
  }
}
