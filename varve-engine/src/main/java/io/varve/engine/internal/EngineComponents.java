// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal;

import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.access.machine.GivenDisks;
import io.varve.engine.internal.access.machine.LiveDisk;
import io.varve.engine.internal.access.machine.ServedFiles;
import io.varve.engine.internal.access.machine.ServedGuests;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.access.open.OpenSessions;
import io.varve.engine.internal.access.open.Sources;
import io.varve.engine.internal.admin.cluster.GuestsImpl;
import io.varve.engine.internal.admin.core.JobsImpl;
import io.varve.engine.internal.admin.core.PoolsImpl;
import io.varve.engine.internal.admin.core.VmProtectionImpl;
import io.varve.engine.internal.admin.doctor.Rescan;
import io.varve.engine.internal.disk.clone.CloneLinked;
import io.varve.engine.internal.disk.clone.ClonesImpl;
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
import io.varve.engine.internal.disk.snapshot.PreRevertSnapshots;
import io.varve.engine.internal.disk.snapshot.ReplicaHolds;
import io.varve.engine.internal.disk.snapshot.SnapshotDeletes;
import io.varve.engine.internal.disk.snapshot.SnapshotTrash;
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
import io.varve.engine.internal.disk.space.TreeViews;
import io.varve.engine.internal.protection.replication.ReplicationDependencies;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.journal.JournaledOperation;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.CloneVm;
import io.varve.engine.internal.vm.core.ColdRevert;
import io.varve.engine.internal.vm.core.ComputeVmSnapshots;
import io.varve.engine.internal.vm.core.PreparedLayers;
import io.varve.engine.internal.vm.core.SeedDisks;
import io.varve.engine.internal.vm.core.VmClones;
import io.varve.engine.internal.vm.core.VmDeletes;
import io.varve.engine.internal.vm.core.VmFileRestore;
import io.varve.engine.internal.vm.core.VmRevert;
import io.varve.engine.internal.vm.core.VmRollbacksImpl;
import io.varve.engine.internal.vm.core.VmSnapshots;
import io.varve.engine.internal.vm.core.VmSnapshotter;
import io.varve.engine.internal.vm.core.VmStateCapture;
import io.varve.engine.internal.vm.core.VmViews;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.internal.vm.intake.AddSnapshot;
import io.varve.engine.internal.vm.intake.SwitchIntake;
import io.varve.engine.internal.vm.mirror.MirrorDisks;
import io.varve.engine.internal.vm.refresh.ChainRefresh;
import io.varve.engine.internal.vm.refresh.ChainShortener;
import io.varve.engine.internal.vm.refresh.StaleChains;
import io.varve.engine.internal.vm.relocate.AdoptDisks;
import io.varve.engine.internal.vm.relocate.AdoptVmDisks;
import io.varve.engine.internal.vm.relocate.MoveFamily;
import io.varve.engine.internal.vm.relocate.ReleaseDisks;
import io.varve.engine.internal.vm.relocate.ReopenChain;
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
