// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.disk;

import io.varve.engine.Diffs;
import io.varve.engine.DiskData;
import io.varve.engine.Space;
import io.varve.engine.internal.access.AccessComponents;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.job.BeforeSnapshot;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.disk.clone.CloneLinked;
import io.varve.engine.internal.disk.clone.ClonesImpl;
import io.varve.engine.internal.disk.core.DataImpl;
import io.varve.engine.internal.disk.core.DeleteDisk;
import io.varve.engine.internal.disk.core.DeletedDisks;
import io.varve.engine.internal.disk.core.DisksImpl;
import io.varve.engine.internal.disk.core.ImageFiles;
import io.varve.engine.internal.disk.core.ImportTree;
import io.varve.engine.internal.disk.core.MakeDisk;
import io.varve.engine.internal.disk.core.RegisterImage;
import io.varve.engine.internal.disk.core.RenameDisk;
import io.varve.engine.internal.disk.core.Resize;
import io.varve.engine.internal.disk.core.RestoreDisk;
import io.varve.engine.internal.disk.core.UnregisterImage;
import io.varve.engine.internal.disk.core.WithdrawDisk;
import io.varve.engine.internal.disk.diff.DiffsImpl;
import io.varve.engine.internal.disk.diff.ReceiveInside;
import io.varve.engine.internal.disk.diff.ReceiveSnapshot;
import io.varve.engine.internal.disk.diff.StreamDependencies;
import io.varve.engine.internal.disk.merge.ActiveLayerSwitch;
import io.varve.engine.internal.disk.merge.Compaction;
import io.varve.engine.internal.disk.merge.DeferredMerges;
import io.varve.engine.internal.disk.merge.FlattenCut;
import io.varve.engine.internal.disk.merge.FlattenJob;
import io.varve.engine.internal.disk.merge.MergeCommit;
import io.varve.engine.internal.disk.merge.MergeJob;
import io.varve.engine.internal.disk.merge.MergeQueue;
import io.varve.engine.internal.disk.merge.PromoteClone;
import io.varve.engine.internal.disk.merge.PunchFirst;
import io.varve.engine.internal.disk.merge.Reaper;
import io.varve.engine.internal.disk.merge.ReclaimJob;
import io.varve.engine.internal.disk.merge.RemoveLayer;
import io.varve.engine.internal.disk.merge.RetireLayer;
import io.varve.engine.internal.disk.merge.VmReaders;
import io.varve.engine.internal.disk.snapshot.DiskMoments;
import io.varve.engine.internal.disk.snapshot.ReplicaHolds;
import io.varve.engine.internal.disk.snapshot.SnapshotDeletes;
import io.varve.engine.internal.disk.snapshot.SnapshotTrash;
import io.varve.engine.internal.disk.snapshot.SnapshotsImpl;
import io.varve.engine.internal.disk.snapshot.UndoSnapshots;
import io.varve.engine.internal.disk.snapshot.UsedDisks;
import io.varve.engine.internal.disk.snapshot.compute.ComputeService;
import io.varve.engine.internal.disk.snapshot.compute.DeleteInside;
import io.varve.engine.internal.disk.snapshot.compute.LoadInside;
import io.varve.engine.internal.disk.snapshot.compute.OfflineComputeSnapshot;
import io.varve.engine.internal.disk.snapshot.compute.RestartInside;
import io.varve.engine.internal.disk.snapshot.compute.RevertInside;
import io.varve.engine.internal.disk.snapshot.compute.TakeInside;
import io.varve.engine.internal.disk.snapshot.storage.DefinitionUpdatingOperation;
import io.varve.engine.internal.disk.snapshot.storage.DiskSnapshots;
import io.varve.engine.internal.disk.snapshot.storage.LabelSnapshot;
import io.varve.engine.internal.disk.snapshot.storage.RestartLater;
import io.varve.engine.internal.disk.snapshot.storage.RevertDisk;
import io.varve.engine.internal.disk.snapshot.storage.RevertLive;
import io.varve.engine.internal.disk.snapshot.storage.TakeLiveSnapshot;
import io.varve.engine.internal.disk.snapshot.storage.TakeSnapshot;
import io.varve.engine.internal.disk.snapshot.storage.UndeleteSnapshot;
import io.varve.engine.internal.disk.space.DiskViews;
import io.varve.engine.internal.disk.space.LayerSpaces;
import io.varve.engine.internal.disk.space.SnapshotViews;
import io.varve.engine.internal.disk.space.SpaceImpl;
import io.varve.engine.internal.disk.space.TreeViews;
import io.varve.engine.internal.store.StoreComponents;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.JournaledOperation;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.lifecycle.RemarkRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Resolver;
import java.util.List;

/// Wires the operations on disks, for one view of the engine, and registers them for recovery.
public final class DiskComponents {
  public final LayerSpaces spaces;
  public final SnapshotViews snapshotViews;
  public final Merges merges;
  public final TakeSnapshot takeSnapshot;
  public final TakeLiveSnapshot takeLive;
  public final RevertDisk revert;
  public final RevertLive revertLive;
  public final DiskSnapshots diskSnapshots;
  public final TakeInside takeInside;
  public final DeleteInside deleteInside;
  public final RevertInside revertInside;
  public final LoadInside loadInside;
  public final RestartInside restartInside;
  public final DiskMoments diskMoments;
  public final ReplicaHolds replicaHolds;
  public final UndoSnapshots undoSnapshots;
  public final SnapshotDeletes snapshotDeletes;
  public final SnapshotTrash trash;
  public final RenameDisk rename;
  public final ImageFiles imageFiles;
  public final StreamDependencies streams;
  public final DisksImpl disks;
  public final ClonesImpl clones;
  public final DiskData data;
  public final Diffs diffs;
  public final Space space;

  private final StoreComponents store;
  private final AccessComponents access;
  private final DiskViews diskViews;
  private final LabelSnapshot label;
  private final UsedDisks usedDisks;
  private final ComputeService computeSnapshots;

  /// The services that free the layers of deleted snapshots.
  public record Merges(
      Reaper reaper,
      PunchFirst punchFirst,
      Compaction compaction,
      DeferredMerges deferred,
      FlattenJob flatten) {}

  /// @param spaces the cache of space usage, which all views share
  public DiskComponents(StoreComponents store, AccessComponents access, LayerSpaces spaces) {
    this.store = store;
    this.access = access;
    this.spaces = spaces;
    Context context = store.context;
    Journal journal = store.journal;
    Resolver resolver = store.resolver;
    OperationRunner operations = access.operations;
    VmConnector connector = access.connector;
    Definitions definitions = access.definitions;
    Sources sources = access.sources;
    diskViews = new DiskViews(context, spaces);
    snapshotViews = new SnapshotViews(context, spaces);

    takeSnapshot = new TakeSnapshot(context, journal, definitions);
    revert = new RevertDisk(context, journal, definitions);
    for (JournaledOperation operation :
        List.of(takeSnapshot, takeSnapshot.together(), revert, revert.together())) {
      journal.register(new DefinitionUpdatingOperation(operation, context, definitions));
    }
    takeLive = journal.register(new TakeLiveSnapshot(context, journal, takeSnapshot, connector));
    RestartLater later = journal.register(new RestartLater(context, journal, connector));
    revertLive = journal.register(new RevertLive(context, journal, revert, connector, later));
    label = journal.register(new LabelSnapshot(context, journal));
    diskSnapshots = new DiskSnapshots(context, takeSnapshot, connector, definitions, takeLive);

    OfflineComputeSnapshot compute = journal.register(new OfflineComputeSnapshot(context, journal));
    takeInside = journal.register(new TakeInside(context, journal, connector));
    deleteInside = journal.register(new DeleteInside(context, journal, connector));
    revertInside = journal.register(new RevertInside(context, journal));
    loadInside = journal.register(new LoadInside(context, journal, connector));
    restartInside = journal.register(new RestartInside(context, journal, connector, revertInside));
    computeSnapshots =
        new ComputeService(
            context, resolver, connector, compute, takeInside, deleteInside, loadInside);

    merges = merges(store, access, spaces, takeLive);
    Reaper reaper = merges.reaper();
    usedDisks = new UsedDisks(context, operations, connector, access.servedGuests);
    diskMoments =
        new DiskMoments(
            context, resolver, operations, connector, reaper, access.jobs, diskSnapshots);
    replicaHolds = new ReplicaHolds(context, operations, label);
    undoSnapshots = new UndoSnapshots(context, connector, snapshotViews);
    snapshotDeletes =
        new SnapshotDeletes(
            context, resolver, operations, reaper, merges.punchFirst(), computeSnapshots);
    UndeleteSnapshot undelete = journal.register(new UndeleteSnapshot(context, journal));
    trash = new SnapshotTrash(context, journal, snapshotViews, reaper, undelete);

    MakeDisk makeDisk = journal.register(new MakeDisk(context, journal));
    ImportTree importTree = journal.register(new ImportTree(context, journal));
    WithdrawDisk withdraw = journal.register(new WithdrawDisk(context, journal));
    RestoreDisk restore = journal.register(new RestoreDisk(context, journal));
    rename = journal.register(new RenameDisk(context, journal));
    imageFiles =
        new ImageFiles(
            context, resolver, operations, sources, diskViews, makeDisk, importTree, diskMoments);
    disks =
        new DisksImpl(
            context,
            journal,
            resolver,
            operations,
            spaces,
            diskViews,
            reaper,
            merges.punchFirst(),
            journal.register(new DeleteDisk(context, journal)),
            makeDisk,
            journal.register(new RegisterImage(context, journal)),
            journal.register(new UnregisterImage(context, journal)),
            journal.register(new Resize(context, journal, sources, connector)),
            rename,
            usedDisks,
            imageFiles,
            new DeletedDisks(context, journal, resolver, diskViews, reaper, withdraw, restore));
    clones =
        new ClonesImpl(
            context,
            resolver,
            operations,
            sources,
            diskViews,
            journal.register(new CloneLinked(context, journal)),
            makeDisk,
            journal.register(new PromoteClone(context, journal)),
            merges.flatten(),
            diskMoments,
            diskSnapshots);
    streams =
        new StreamDependencies(
            context,
            journal,
            resolver,
            operations,
            sources,
            takeSnapshot,
            definitions,
            revert,
            reaper,
            makeDisk,
            compute,
            journal.register(new ReceiveSnapshot(context, journal, operations)),
            journal.register(new ReceiveInside(context, journal)));
    data = new DataImpl(context, resolver, operations, sources, diskMoments);
    diffs = new DiffsImpl(context, operations, sources, diskMoments, streams);
    space = new SpaceImpl(context, resolver, operations, spaces, snapshotViews);
  }

  private static Merges merges(
      StoreComponents store,
      AccessComponents access,
      LayerSpaces spaces,
      TakeLiveSnapshot takeLive) {
    Context context = store.context;
    Journal journal = store.journal;
    MergeQueue queue = new MergeQueue(context);
    RemoveLayer remove = journal.register(new RemoveLayer(context, journal));
    RetireLayer retire = journal.register(new RetireLayer(context, journal, queue));
    MergeCommit commit = journal.register(new MergeCommit(context, journal));
    FlattenCut cut = journal.register(new FlattenCut(context, journal));
    Reaper reaper = new Reaper(context, remove, retire, queue);
    VmReaders readers = new VmReaders(context, access.connector, access.sessions);
    PunchFirst punchFirst = PunchFirst.of(context, spaces, readers);
    ActiveLayerSwitch activeLayers =
        new ActiveLayerSwitch(
            context,
            access.operations,
            access.connector,
            reaper,
            (writer, disk, name) ->
                takeLive.takeOne(
                    writer,
                    LiveDisk.of(context, writer, disk),
                    name,
                    PendingRemark.takenBy(RemarkRow.Origin.JOB)));
    FlattenJob flatten =
        new FlattenJob(context, cut, reaper, access.sessions, activeLayers, readers);
    ReclaimJob reclaim = new ReclaimJob(context, spaces, punchFirst.punch());
    access.jobs.register(
        new MergeJob(context, commit, reaper, access.sessions, activeLayers, readers, punchFirst));
    access.jobs.register(flatten);
    access.jobs.register(reclaim);
    return new Merges(
        reaper,
        punchFirst,
        new Compaction(context, queue, reclaim),
        new DeferredMerges(context, queue),
        flatten);
  }

  /// @param before shortens the chains of running VMs, which a higher part implements
  public SnapshotsImpl snapshots(BeforeSnapshot before) {
    return new SnapshotsImpl(
        store.context,
        store.resolver,
        access.operations,
        diskViews,
        new TreeViews(store.context, spaces, diskViews),
        snapshotViews,
        revert,
        merges.reaper(),
        label,
        usedDisks,
        replicaHolds,
        undoSnapshots,
        snapshotDeletes,
        trash,
        computeSnapshots,
        diskSnapshots,
        before);
  }
}
