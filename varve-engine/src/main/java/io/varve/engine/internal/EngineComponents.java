// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal;

import io.varve.engine.internal.admin.JobsImpl;
import io.varve.engine.internal.admin.PoolsImpl;
import io.varve.engine.internal.admin.VmProtectionImpl;
import io.varve.engine.internal.clone.CloneLinked;
import io.varve.engine.internal.clone.ClonesImpl;
import io.varve.engine.internal.cluster.GuestsImpl;
import io.varve.engine.internal.diff.ReceiveInside;
import io.varve.engine.internal.diff.ReceiveSnapshot;
import io.varve.engine.internal.diff.StreamDependencies;
import io.varve.engine.internal.disk.DeleteDisk;
import io.varve.engine.internal.disk.DeletedDisks;
import io.varve.engine.internal.disk.DisksImpl;
import io.varve.engine.internal.disk.ImageFiles;
import io.varve.engine.internal.disk.ImportTree;
import io.varve.engine.internal.disk.MakeDisk;
import io.varve.engine.internal.disk.RegisterImage;
import io.varve.engine.internal.disk.RenameDisk;
import io.varve.engine.internal.disk.Resize;
import io.varve.engine.internal.disk.RestoreDisk;
import io.varve.engine.internal.disk.UnregisterImage;
import io.varve.engine.internal.disk.WithdrawDisk;
import io.varve.engine.internal.doctor.Rescan;
import io.varve.engine.internal.guard.Definitions;
import io.varve.engine.internal.intake.AddSnapshot;
import io.varve.engine.internal.intake.SwitchIntake;
import io.varve.engine.internal.job.JobRunner;
import io.varve.engine.internal.job.OperationRunner;
import io.varve.engine.internal.journal.Journal;
import io.varve.engine.internal.journal.JournaledOperation;
import io.varve.engine.internal.lifecycle.PendingRemark;
import io.varve.engine.internal.machine.DiskWriters;
import io.varve.engine.internal.machine.GivenDisks;
import io.varve.engine.internal.machine.LiveDisk;
import io.varve.engine.internal.machine.ServedFiles;
import io.varve.engine.internal.machine.ServedGuests;
import io.varve.engine.internal.machine.VmConnector;
import io.varve.engine.internal.machine.VmDisks;
import io.varve.engine.internal.machine.VmProtection;
import io.varve.engine.internal.merge.ActiveLayerSwitch;
import io.varve.engine.internal.merge.Compaction;
import io.varve.engine.internal.merge.DeferredMerges;
import io.varve.engine.internal.merge.FlattenCut;
import io.varve.engine.internal.merge.FlattenJob;
import io.varve.engine.internal.merge.MergeCommit;
import io.varve.engine.internal.merge.MergeJob;
import io.varve.engine.internal.merge.MergeQueue;
import io.varve.engine.internal.merge.PromoteClone;
import io.varve.engine.internal.merge.PunchFirst;
import io.varve.engine.internal.merge.Reaper;
import io.varve.engine.internal.merge.ReclaimJob;
import io.varve.engine.internal.merge.RemoveLayer;
import io.varve.engine.internal.merge.RetireLayer;
import io.varve.engine.internal.merge.VmReaders;
import io.varve.engine.internal.mirror.MirrorDisks;
import io.varve.engine.internal.open.OpenSessions;
import io.varve.engine.internal.open.Sources;
import io.varve.engine.internal.pool.Context;
import io.varve.engine.internal.refresh.ChainRefresh;
import io.varve.engine.internal.refresh.ChainShortener;
import io.varve.engine.internal.refresh.StaleChains;
import io.varve.engine.internal.relocate.AdoptDisks;
import io.varve.engine.internal.relocate.AdoptVmDisks;
import io.varve.engine.internal.relocate.MoveFamily;
import io.varve.engine.internal.relocate.ReleaseDisks;
import io.varve.engine.internal.relocate.ReopenChain;
import io.varve.engine.internal.replication.ReplicationDependencies;
import io.varve.engine.internal.snapshot.DiskMoments;
import io.varve.engine.internal.snapshot.PreRevertSnapshots;
import io.varve.engine.internal.snapshot.ReplicaHolds;
import io.varve.engine.internal.snapshot.SnapshotDeletes;
import io.varve.engine.internal.snapshot.SnapshotTrash;
import io.varve.engine.internal.snapshot.UsedDisks;
import io.varve.engine.internal.snapshot.compute.ComputeService;
import io.varve.engine.internal.snapshot.compute.DeleteInside;
import io.varve.engine.internal.snapshot.compute.LoadInside;
import io.varve.engine.internal.snapshot.compute.OfflineComputeSnapshot;
import io.varve.engine.internal.snapshot.compute.RestartInside;
import io.varve.engine.internal.snapshot.compute.RevertInside;
import io.varve.engine.internal.snapshot.compute.TakeInside;
import io.varve.engine.internal.snapshot.storage.DefinitionUpdatingOperation;
import io.varve.engine.internal.snapshot.storage.DiskSnapshots;
import io.varve.engine.internal.snapshot.storage.LabelSnapshot;
import io.varve.engine.internal.snapshot.storage.RestartLater;
import io.varve.engine.internal.snapshot.storage.RevertDisk;
import io.varve.engine.internal.snapshot.storage.RevertLive;
import io.varve.engine.internal.snapshot.storage.TakeLiveSnapshot;
import io.varve.engine.internal.snapshot.storage.TakeSnapshot;
import io.varve.engine.internal.snapshot.storage.UndeleteSnapshot;
import io.varve.engine.internal.space.DiskViews;
import io.varve.engine.internal.space.LayerSpaces;
import io.varve.engine.internal.space.SnapshotViews;
import io.varve.engine.internal.space.TreeViews;
import io.varve.engine.internal.tree.Resolver;
import io.varve.engine.internal.vm.CloneVm;
import io.varve.engine.internal.vm.ColdRevert;
import io.varve.engine.internal.vm.ComputeVmSnapshots;
import io.varve.engine.internal.vm.PreparedLayers;
import io.varve.engine.internal.vm.SeedDisks;
import io.varve.engine.internal.vm.VmClones;
import io.varve.engine.internal.vm.VmDeletes;
import io.varve.engine.internal.vm.VmFileRestore;
import io.varve.engine.internal.vm.VmRevert;
import io.varve.engine.internal.vm.VmRollbacksImpl;
import io.varve.engine.internal.vm.VmSnapshots;
import io.varve.engine.internal.vm.VmSnapshotter;
import io.varve.engine.internal.vm.VmStateCapture;
import io.varve.engine.internal.vm.VmViews;
import io.varve.engine.internal.vm.VmsImpl;
import java.util.List;

/// The components that several features share. Only [Engine] uses this class: every other class
/// receives its own dependencies. The methods create stateless services.
public record EngineComponents(
    Context context,
    Journal journal,
    Resolver resolver,
    OperationRunner operations,
    OpenSessions sessions,
    Sources sources,
    LayerSpaces spaces,
    DiskViews diskViews,
    TreeViews trees,
    SnapshotViews snapshotViews,
    TakeSnapshot takeSnapshot,
    VmConnector connector,
    Definitions definitions,
    TakeLiveSnapshot takeLive,
    RevertDisk revert,
    RevertLive revertLive,
    Reaper reaper,
    DeleteDisk deleteDisk,
    CloneLinked cloneLinked,
    MakeDisk makeDisk,
    ImportTree importTree,
    RegisterImage register,
    UnregisterImage unregister,
    Resize resize,
    OfflineComputeSnapshot compute,
    TakeInside takeInside,
    DeleteInside deleteInside,
    RevertInside revertInside,
    LoadInside loadInside,
    RestartInside restartInside,
    ReceiveSnapshot receive,
    ReceiveInside receiveInside,
    AdoptDisks adopt,
    LabelSnapshot label,
    UndeleteSnapshot undelete,
    WithdrawDisk withdraw,
    RestoreDisk restore,
    RenameDisk rename,
    PromoteClone promote,
    FlattenJob flatten,
    Compaction compaction,
    DeferredMerges staying,
    PunchFirst punchFirst,
    StaleChains staleChains,
    JobRunner jobs) {

  public static EngineComponents of(Context context) {
    return of(
        context,
        new OpenSessions(context),
        new LayerSpaces(context::now, context.config().home()),
        new DiskWriters(context));
  }

  /// The same engine for another context: it shares the open chains and the caches.
  EngineComponents with(Context other) {
    return of(other, sessions, spaces, connector.writers().with(other));
  }

  private static EngineComponents of(
      Context context, OpenSessions sessions, LayerSpaces spaces, DiskWriters writers) {
    Resolver resolver = new Resolver(context);
    VmConnector connector = new VmConnector(context, writers);
    Journal journal = new Journal(context);
    Definitions definitions = new Definitions(context, connector);
    JobRunner jobs =
        new JobRunner(
            context,
            journal,
            new ChainRefresh(context, connector, definitions),
            connector.writers());
    OperationRunner operations =
        new OperationRunner(context, journal, resolver, jobs, definitions, connector.writers());
    Sources sources = new Sources(context, sessions);
    DiskViews diskViews = new DiskViews(context, spaces);
    MergeQueue queue = new MergeQueue(context);
    RemoveLayer remove = new RemoveLayer(context, journal);
    RetireLayer retire = new RetireLayer(context, journal, queue);
    MergeCommit commit = new MergeCommit(context, journal);
    FlattenCut cut = new FlattenCut(context, journal);
    Reaper reaper = new Reaper(context, remove, retire, queue);
    VmReaders readers = new VmReaders(context, connector, sessions);
    PunchFirst punchFirst = PunchFirst.of(context, spaces, readers);
    ReclaimJob reclaim = new ReclaimJob(context, spaces, punchFirst.punch());
    TakeSnapshot takeSnapshot = new TakeSnapshot(context, journal, definitions);
    TakeLiveSnapshot takeLive = new TakeLiveSnapshot(context, journal, takeSnapshot, connector);
    ActiveLayerSwitch activeLayers =
        new ActiveLayerSwitch(
            context,
            operations,
            connector,
            reaper,
            (writer, disk, name) ->
                takeLive.takeOne(
                    writer, LiveDisk.of(context, writer, disk), name, true, PendingRemark.NONE));
    RevertDisk revert = new RevertDisk(context, journal, definitions);
    RevertInside revertInside = new RevertInside(context, journal);
    RestartLater later = new RestartLater(context, journal, connector);
    EngineComponents parts =
        new EngineComponents(
            context,
            journal,
            resolver,
            operations,
            sessions,
            sources,
            spaces,
            diskViews,
            new TreeViews(context, spaces, diskViews),
            new SnapshotViews(context, spaces),
            takeSnapshot,
            connector,
            definitions,
            takeLive,
            revert,
            new RevertLive(context, journal, revert, connector, later),
            reaper,
            new DeleteDisk(context, journal),
            new CloneLinked(context, journal),
            new MakeDisk(context, journal),
            new ImportTree(context, journal),
            new RegisterImage(context, journal),
            new UnregisterImage(context, journal),
            new Resize(context, journal, sources, connector),
            new OfflineComputeSnapshot(context, journal),
            new TakeInside(context, journal, connector),
            new DeleteInside(context, journal, connector),
            revertInside,
            new LoadInside(context, journal, connector),
            new RestartInside(context, journal, connector, revertInside),
            new ReceiveSnapshot(context, journal, operations),
            new ReceiveInside(context, journal),
            new AdoptDisks(context, journal),
            new LabelSnapshot(context, journal),
            new UndeleteSnapshot(context, journal),
            new WithdrawDisk(context, journal),
            new RestoreDisk(context, journal),
            new RenameDisk(context, journal),
            new PromoteClone(context, journal),
            new FlattenJob(context, cut, reaper, sessions, activeLayers, readers),
            new Compaction(context, queue, reclaim),
            new DeferredMerges(context, queue),
            punchFirst,
            new StaleChains(context, journal, operations, connector, jobs),
            jobs);
    jobs.register(
        new MergeJob(context, commit, reaper, sessions, activeLayers, readers, punchFirst));
    jobs.register(parts.flatten);
    jobs.register(reclaim);
    journal.register(cut);
    journal.register(remove);
    journal.register(commit);
    journal.register(retire);
    for (JournaledOperation operation :
        List.of(takeSnapshot, takeSnapshot.together(), revert, revert.together())) {
      journal.register(new DefinitionUpdatingOperation(operation, context, definitions));
    }
    journal.register(parts.takeLive);
    journal.register(parts.revertLive);
    journal.register(later);
    journal.register(parts.coldRevert());
    journal.register(parts.deleteDisk);
    journal.register(parts.cloneLinked);
    journal.register(parts.makeDisk);
    journal.register(parts.importTree);
    journal.register(parts.register);
    journal.register(parts.unregister);
    journal.register(parts.resize);
    journal.register(parts.compute);
    journal.register(parts.takeInside);
    journal.register(parts.deleteInside);
    journal.register(parts.revertInside);
    journal.register(parts.loadInside);
    journal.register(parts.restartInside);
    journal.register(parts.receive);
    journal.register(parts.receiveInside);
    journal.register(parts.label);
    journal.register(parts.undelete);
    journal.register(parts.withdraw);
    journal.register(parts.restore);
    journal.register(parts.adopt);
    journal.register(new AdoptVmDisks(context, journal, connector));
    journal.register(new MoveFamily(context, journal, connector));
    journal.register(new ReleaseDisks(context, journal, connector));
    journal.register(new ReopenChain(context, journal, connector));
    journal.register(new AddSnapshot(context, journal));
    journal.register(new SwitchIntake(context, journal, connector));
    journal.register(parts.rename);
    journal.register(parts.promote);
    journal.register(parts.cloneVm());
    return parts;
  }

  ServedGuests servedGuests() {
    return new ServedGuests(connector);
  }

  GivenDisks givenDisks() {
    return new GivenDisks(context, resolver, connector, vmDisks());
  }

  VmDisks vmDisks() {
    return new VmDisks(context, journal, resolver, connector, servedGuests(), servedFiles());
  }

  ServedFiles servedFiles() {
    return new ServedFiles(context, resolver, connector);
  }

  DiskSnapshots diskSnapshots() {
    return new DiskSnapshots(context, takeSnapshot, connector, definitions, takeLive);
  }

  ComputeService computeSnapshots() {
    return new ComputeService(
        context, resolver, connector, compute, takeInside, deleteInside, loadInside);
  }

  UsedDisks usedDisks() {
    return new UsedDisks(context, operations, connector, servedGuests());
  }

  ReplicaHolds replicaHolds() {
    return new ReplicaHolds(context, operations, label);
  }

  DiskMoments diskMoments() {
    return new DiskMoments(context, resolver, operations, connector, reaper, jobs, diskSnapshots());
  }

  PreRevertSnapshots preRevertSnapshots() {
    return new PreRevertSnapshots(context, reaper);
  }

  SnapshotDeletes snapshotDeletes() {
    return new SnapshotDeletes(
        context, resolver, operations, reaper, punchFirst, computeSnapshots());
  }

  ChainShortener beforeSnapshot() {
    return new ChainShortener(context, punchFirst.postponed(), jobs, staleChains);
  }

  SnapshotTrash trash() {
    return new SnapshotTrash(context, journal, snapshotViews, reaper, undelete);
  }

  ImageFiles imageFiles() {
    return new ImageFiles(
        context, resolver, operations, sources, diskViews, makeDisk, importTree, diskMoments());
  }

  DisksImpl disks() {
    return new DisksImpl(
        context,
        journal,
        resolver,
        operations,
        spaces,
        diskViews,
        reaper,
        punchFirst,
        deleteDisk,
        makeDisk,
        register,
        unregister,
        resize,
        rename,
        usedDisks(),
        imageFiles(),
        deletedDisks());
  }

  DeletedDisks deletedDisks() {
    return new DeletedDisks(context, journal, resolver, diskViews, reaper, withdraw, restore);
  }

  ClonesImpl clones() {
    return new ClonesImpl(
        context,
        resolver,
        operations,
        sources,
        diskViews,
        connector,
        cloneLinked,
        makeDisk,
        promote,
        flatten,
        diskMoments(),
        diskSnapshots());
  }

  CloneVm cloneVm() {
    return new CloneVm(
        context, journal, connector, jobs, disks(), clones(), vmSnapshots(), this::vms);
  }

  VmRevert vmRevert() {
    return new VmRevert(
        context,
        resolver,
        operations,
        connector,
        revert,
        revertLive,
        reaper,
        preRevertSnapshots(),
        vmFileRestore(),
        vmStateCapture(),
        vmSnapshots(),
        vmDisks());
  }

  private ColdRevert coldRevert() {
    return new ColdRevert(
        context,
        journal,
        operations,
        connector,
        givenDisks(),
        vmDisks(),
        vmSnapshots(),
        vmRevert());
  }

  VmSnapshots vmSnapshots() {
    return new VmSnapshots(context, snapshotViews);
  }

  VmViews vmViews() {
    return new VmViews(context, connector, vmDisks(), vmSnapshots());
  }

  ComputeVmSnapshots computeVmSnapshots() {
    return new ComputeVmSnapshots(
        context,
        connector,
        takeInside,
        revertInside,
        loadInside,
        restartInside,
        vmFileRestore(),
        vmStateCapture(),
        vmSnapshots());
  }

  VmDeletes vmDeletes() {
    return new VmDeletes(
        context,
        resolver,
        operations,
        connector,
        deleteInside,
        snapshotDeletes(),
        servedFiles(),
        disks(),
        vmDisks(),
        vmSnapshots(),
        vmProtection());
  }

  MirrorDisks mirrorDisks() {
    return new MirrorDisks(context, connector, operations, sources, disks(), takeSnapshot, revert);
  }

  VmProtection vmProtection() {
    return new VmProtectionImpl(context, replicaHolds());
  }

  VmFileRestore vmFileRestore() {
    return new VmFileRestore(connector);
  }

  VmStateCapture vmStateCapture() {
    return new VmStateCapture(context, connector, servedFiles());
  }

  VmsImpl vms() {
    VmDisks disks = vmDisks();
    VmSnapshots snapshots = vmSnapshots();
    VmViews views = vmViews();
    VmRevert vmRevert = vmRevert();
    ComputeVmSnapshots inside = computeVmSnapshots();
    VmSnapshotter snapshotter =
        new VmSnapshotter(
            context,
            resolver,
            operations,
            connector,
            disks,
            snapshotViews,
            takeSnapshot,
            takeLive,
            inside,
            vmStateCapture(),
            mirrorDisks(),
            beforeSnapshot());
    return new VmsImpl(
        context,
        connector,
        disks,
        views,
        snapshotter,
        new VmRollbacksImpl(
            context,
            operations,
            connector,
            disks,
            snapshots,
            vmRevert,
            inside,
            coldRevert(),
            views,
            snapshotter),
        vmRevert,
        new VmClones(
            context,
            connector,
            servedFiles(),
            cloneVm(),
            clones(),
            snapshotter,
            disks,
            snapshots,
            new SeedDisks(context, disks()),
            new PreparedLayers(context, clones(), disks(), diskSnapshots())),
        vmDeletes(),
        snapshots,
        diskMoments(),
        vmProtection());
  }

  Rescan rescan() {
    return new Rescan(context, journal, rename);
  }

  StreamDependencies streams() {
    return new StreamDependencies(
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
        receive,
        receiveInside);
  }

  ReplicationDependencies replication() {
    return new ReplicationDependencies(
        context,
        journal,
        resolver,
        operations,
        sources,
        snapshotViews,
        revert,
        reaper,
        receive,
        replicaHolds(),
        streams());
  }

  PoolsImpl pools() {
    return new PoolsImpl(
        context, journal, resolver, reaper, rename, compaction, staleChains, jobs, rescan());
  }

  public JobsImpl jobAdmin() {
    return new JobsImpl(
        context, resolver, compaction, staying, punchFirst.postponed(), staleChains, jobs, trash());
  }

  GuestsImpl migratingGuests() {
    return new GuestsImpl(context, resolver, connector, vmDisks(), vms());
  }
}
