// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.integrity.Integrity;
import io.varve.engine.internal.access.AccessComponents;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.access.machine.VmProtection;
import io.varve.engine.internal.disk.DiskComponents;
import io.varve.engine.internal.disk.integrity.IntegrityImpl;
import io.varve.engine.internal.disk.snapshot.SnapshotsImpl;
import io.varve.engine.internal.store.StoreComponents;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.CloneSnapshots;
import io.varve.engine.internal.vm.core.CloneVm;
import io.varve.engine.internal.vm.core.ColdRevert;
import io.varve.engine.internal.vm.core.ComputeVmSnapshots;
import io.varve.engine.internal.vm.core.GroupRevertJournal;
import io.varve.engine.internal.vm.core.HypervisorsImpl;
import io.varve.engine.internal.vm.core.PreparedLayers;
import io.varve.engine.internal.vm.core.SeedDisks;
import io.varve.engine.internal.vm.core.VmClones;
import io.varve.engine.internal.vm.core.VmDeletes;
import io.varve.engine.internal.vm.core.VmFileRestore;
import io.varve.engine.internal.vm.core.VmGroupsImpl;
import io.varve.engine.internal.vm.core.VmReattachment;
import io.varve.engine.internal.vm.core.VmRevert;
import io.varve.engine.internal.vm.core.VmRollbacksImpl;
import io.varve.engine.internal.vm.core.VmSnapshotEditsImpl;
import io.varve.engine.internal.vm.core.VmSnapshots;
import io.varve.engine.internal.vm.core.VmSnapshotter;
import io.varve.engine.internal.vm.core.VmStateCapture;
import io.varve.engine.internal.vm.core.VmTrashImpl;
import io.varve.engine.internal.vm.core.VmViews;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.internal.vm.intake.AddSnapshot;
import io.varve.engine.internal.vm.intake.SwitchIntake;
import io.varve.engine.internal.vm.intake.VmIntakesImpl;
import io.varve.engine.internal.vm.mirror.MirrorDisks;
import io.varve.engine.internal.vm.mirror.MirrorsImpl;
import io.varve.engine.internal.vm.refresh.ChainShortener;
import io.varve.engine.internal.vm.refresh.StaleChains;
import io.varve.engine.internal.vm.relocate.AdoptDisks;
import io.varve.engine.internal.vm.relocate.AdoptVmDisks;
import io.varve.engine.internal.vm.relocate.MoveFamily;
import io.varve.engine.internal.vm.relocate.ReleaseDisks;
import io.varve.engine.internal.vm.relocate.RelocationsImpl;
import io.varve.engine.internal.vm.relocate.ReopenChain;
import io.varve.engine.internal.vm.serve.DiskHostImpl;
import io.varve.engine.internal.vm.serve.GuestHostImpl;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import io.varve.engine.view.Hypervisors;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmSnapshotEdits;
import io.varve.engine.view.VmTrash;

/// Wires the operations on VMs, for one view of the engine, and registers them for recovery.
public final class VmComponents {
  public final VmProtection protection;
  public final StaleChains staleChains;
  public final MirrorDisks mirrorDisks;
  public final AdoptDisks adopt;
  public final VmsImpl vms;
  public final VmTrash trash;
  public final VmGroupsImpl groups;
  public final DiskHost diskHost;
  public final GuestHost guestHost;

  /// The snapshots of disks, which shorten the chains of running VMs first.
  public final SnapshotsImpl snapshots;

  public final VmSnapshotEdits snapshotEdits;

  private final StoreComponents store;
  private final AccessComponents access;
  private final DiskComponents disk;

  /// @param protection the schedules and replicas of VMs, which a higher part implements
  public VmComponents(
      StoreComponents store,
      AccessComponents access,
      DiskComponents disk,
      VmProtection protection) {
    this.store = store;
    this.access = access;
    this.disk = disk;
    this.protection = protection;
    Context context = store.context;
    Journal journal = store.journal;
    Resolver resolver = store.resolver;
    OperationRunner operations = access.operations;
    VmConnector connector = access.connector;
    VmDisks vmDisks = access.vmDisks;
    staleChains = new StaleChains(context, journal, operations, connector, access.jobs);
    ChainShortener shortener =
        new ChainShortener(context, disk.merges.punchFirst().postponed(), access.jobs, staleChains);
    snapshots = disk.snapshots(shortener);
    mirrorDisks =
        new MirrorDisks(
            context,
            connector,
            operations,
            access.sources,
            disk.disks,
            disk.takeSnapshot,
            disk.revert);

    VmSnapshots vmSnapshots = new VmSnapshots(context, disk.snapshotViews);
    snapshotEdits = new VmSnapshotEditsImpl(context, vmDisks, vmSnapshots, snapshots);
    VmViews views = new VmViews(context, connector, vmDisks, vmSnapshots);
    VmFileRestore fileRestore = new VmFileRestore(connector);
    VmStateCapture stateCapture = new VmStateCapture(context, connector, access.servedFiles);
    ComputeVmSnapshots compute =
        new ComputeVmSnapshots(
            context,
            connector,
            disk.takeInside,
            disk.revertInside,
            disk.loadInside,
            disk.restartInside,
            fileRestore,
            stateCapture,
            vmSnapshots);
    VmSnapshotter snapshotter =
        new VmSnapshotter(
            context,
            resolver,
            operations,
            connector,
            vmDisks,
            disk.snapshotViews,
            disk.takeSnapshot,
            disk.takeLive,
            compute,
            stateCapture,
            mirrorDisks,
            shortener);
    VmRevert revert =
        new VmRevert(
            context,
            resolver,
            operations,
            connector,
            disk.revert,
            disk.revertLive,
            disk.merges.reaper(),
            fileRestore,
            stateCapture,
            vmSnapshots,
            vmDisks);
    ColdRevert coldRevert =
        journal.register(
            new ColdRevert(
                context,
                journal,
                operations,
                connector,
                access.givenDisks,
                vmDisks,
                vmSnapshots,
                revert));
    CloneVm cloneVm =
        journal.register(
            new CloneVm(
                context,
                journal,
                connector,
                access.jobs,
                disk.disks,
                disk.clones,
                vmSnapshots,
                this::vms));
    VmRollbacksImpl rollbacks =
        new VmRollbacksImpl(
            context,
            operations,
            connector,
            vmDisks,
            vmSnapshots,
            revert,
            compute,
            coldRevert,
            views,
            snapshotter,
            journal.register(new GroupRevertJournal(context, journal, operations, connector)));
    vms =
        new VmsImpl(
            context,
            connector,
            vmDisks,
            views,
            snapshotter,
            rollbacks,
            revert,
            new VmClones(
                context,
                connector,
                access.servedFiles,
                cloneVm,
                disk.clones,
                snapshotter,
                vmDisks,
                vmSnapshots,
                new SeedDisks(context, disk.disks),
                new PreparedLayers(context, disk.clones, disk.disks, disk.diskSnapshots),
                new CloneSnapshots(context, rollbacks)),
            new VmDeletes(
                context,
                resolver,
                operations,
                connector,
                disk.deleteInside,
                disk.snapshotDeletes,
                access.servedFiles,
                disk.disks,
                vmDisks,
                vmSnapshots,
                protection,
                snapshotter),
            vmSnapshots,
            disk.diskMoments,
            protection);
    trash = new VmTrashImpl(context, connector, vms.deletes(), disk.disks.deleted());
    groups = new VmGroupsImpl(vms, journal);
    diskHost =
        new DiskHostImpl(
            context,
            resolver,
            operations,
            access.sources,
            connector,
            disk.merges.deferred(),
            access.jobs,
            access.givenDisks);
    guestHost =
        new GuestHostImpl(
            context, resolver, operations, disk.snapshotViews, access.servedGuests, vms);

    adopt = journal.register(new AdoptDisks(context, journal));
    journal.register(new AdoptVmDisks(context, journal, connector));
    journal.register(new MoveFamily(context, journal, connector, protection));
    journal.register(new ReleaseDisks(context, journal, connector));
    journal.register(new ReopenChain(context, journal, connector));
    journal.register(new AddSnapshot(context, journal));
    journal.register(new SwitchIntake(context, journal, connector));
  }

  /// For [CloneVm], which is created before the service that contains it.
  private VmsImpl vms() {
    return vms;
  }

  public Hypervisors hypervisors() {
    return new HypervisorsImpl(store.context, access.connector, access.vmDisks);
  }

  public VmReattachment reattachment() {
    return new VmReattachment(vms, access.operations);
  }

  public Mirrors mirrors() {
    return new MirrorsImpl(mirrorDisks, protection);
  }

  public VmIntakesImpl intakes() {
    return new VmIntakesImpl(
        store.context,
        store.journal,
        access.operations,
        access.connector,
        access.vmDisks,
        disk.merges.reaper());
  }

  public RelocationsImpl relocations() {
    return new RelocationsImpl(
        store.context,
        store.journal,
        store.resolver,
        access.operations,
        access.connector,
        access.vmDisks,
        disk.imageFiles,
        protection,
        vms,
        mirrorDisks,
        staleChains::refreshAdopted);
  }

  /// A scrub first records the files to which another program has diverted a VM.
  public Integrity integrity() {
    return new IntegrityImpl(
        store.context,
        store.journal,
        store.resolver,
        access.operations,
        access.connector,
        intakes()::rememberDiversions);
  }
}
