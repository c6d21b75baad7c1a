// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal;

import io.varve.engine.Clones;
import io.varve.engine.Copies;
import io.varve.engine.Diffs;
import io.varve.engine.DiskData;
import io.varve.engine.Disks;
import io.varve.engine.EngineConfig;
import io.varve.engine.Jobs;
import io.varve.engine.Pools;
import io.varve.engine.ProgressListener;
import io.varve.engine.Relocations;
import io.varve.engine.Schedules;
import io.varve.engine.Snapshots;
import io.varve.engine.Space;
import io.varve.engine.Upkeep;
import io.varve.engine.Varve;
import io.varve.engine.Vms;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.internal.access.guard.DomainLayers;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.admin.cluster.MigrationsImpl;
import io.varve.engine.internal.admin.cluster.OwnerSnapshots;
import io.varve.engine.internal.admin.cluster.SharedPoolsImpl;
import io.varve.engine.internal.admin.cluster.TakeoversImpl;
import io.varve.engine.internal.admin.core.UpkeepImpl;
import io.varve.engine.internal.admin.core.VmDirectoryImpl;
import io.varve.engine.internal.admin.doctor.InspectionImpl;
import io.varve.engine.internal.admin.upgrade.MigrationSteps;
import io.varve.engine.internal.disk.core.DataImpl;
import io.varve.engine.internal.disk.diff.DiffsImpl;
import io.varve.engine.internal.disk.integrity.IntegrityImpl;
import io.varve.engine.internal.disk.snapshot.SnapshotsImpl;
import io.varve.engine.internal.disk.space.SpaceImpl;
import io.varve.engine.internal.protection.replication.CopiesImpl;
import io.varve.engine.internal.protection.restore.RestoresImpl;
import io.varve.engine.internal.protection.restore.TemporaryRestores;
import io.varve.engine.internal.protection.restore.VerificationsImpl;
import io.varve.engine.internal.protection.schedule.DefinitionEdits;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.protection.schedule.SchedulesImpl;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.tree.PoolViews;
import io.varve.engine.internal.vm.core.HypervisorsImpl;
import io.varve.engine.internal.vm.core.VmGroupsImpl;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.internal.vm.intake.VmIntakesImpl;
import io.varve.engine.internal.vm.mirror.MirrorUpkeep;
import io.varve.engine.internal.vm.mirror.MirrorsImpl;
import io.varve.engine.internal.vm.relocate.RelocationsImpl;
import io.varve.engine.internal.vm.serve.DiskHostImpl;
import io.varve.engine.internal.vm.serve.GuestHostImpl;
import io.varve.engine.model.PoolView;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Migrations;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.EngineViews;
import io.varve.engine.view.Hypervisors;
import io.varve.engine.view.Inspection;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmGroups;
import io.varve.engine.view.VmIntakes;
import io.varve.engine.view.VmTemplates;
import io.varve.engine.vm.VmRollbacks;
import java.util.List;
import java.util.Set;

/// The engine behind the facade.
public final class Engine
    implements Varve,
        VmRollbacks.Provider,
        VmIntakes.Provider,
        VmTemplates.Provider,
        VmGroups.Provider,
        Integrity.Provider,
        EngineViews,
        DiskHost.Provider,
        GuestHost.Provider,
        SharedPools.Provider,
        Migrations.Provider,
        Restores.Provider,
        Verifications.Provider {
  private final EngineComponents parts;
  private final boolean isView;
  private final Pools pools;
  private final Disks disks;
  private final Snapshots snapshots;
  private final Clones clones;
  private final DiskData data;
  private final Diffs diffs;
  private final Upkeep upkeep;
  private final Jobs jobs;
  private final Space space;
  private final VmsImpl vms;
  private final VmGroupsImpl groups;
  private final Schedules schedules;
  private final Copies copies;
  private final EngineServices services;
  private final DiskHost host;
  private final Owners owners;
  private final GuestHost guests;

  private Engine(EngineComponents parts, boolean isView) {
    Context context = parts.context();
    this.parts = parts;
    this.isView = isView;
    this.pools = parts.pools();
    this.disks = parts.disks();
    SnapshotsImpl snapshotsImpl =
        new SnapshotsImpl(
            parts.context(),
            parts.resolver(),
            parts.operations(),
            parts.diskViews(),
            parts.trees(),
            parts.snapshotViews(),
            parts.revert(),
            parts.reaper(),
            parts.label(),
            parts.usedDisks(),
            parts.replicaHolds(),
            parts.preRevertSnapshots(),
            parts.snapshotDeletes(),
            parts.trash(),
            parts.computeSnapshots(),
            parts.diskSnapshots(),
            parts.beforeSnapshot());
    this.snapshots = snapshotsImpl;
    this.clones = parts.clones();
    this.data =
        new DataImpl(
            parts.context(),
            parts.resolver(),
            parts.operations(),
            parts.sources(),
            parts.diskMoments());
    this.diffs =
        new DiffsImpl(
            parts.context(),
            parts.operations(),
            parts.sources(),
            parts.diskMoments(),
            parts.streams());
    this.upkeep =
        new UpkeepImpl(
            parts.context(),
            parts.journal(),
            parts.resolver(),
            parts.operations(),
            parts.connector(),
            parts.adopt(),
            parts.compaction(),
            parts.rescan(),
            parts.vmDisks());
    this.jobs = parts.jobAdmin();
    this.space =
        new SpaceImpl(
            parts.context(),
            parts.resolver(),
            parts.operations(),
            parts.spaces(),
            parts.snapshotViews());
    VmsImpl vmsImpl = parts.vms();
    this.vms = vmsImpl;
    this.groups = new VmGroupsImpl(vmsImpl, parts.journal());
    this.guests =
        new GuestHostImpl(
            parts.context(),
            parts.resolver(),
            parts.operations(),
            parts.snapshotViews(),
            parts.servedGuests(),
            vmsImpl);
    OwnerSnapshots atOwner =
        new OwnerSnapshots(
            parts.context(),
            parts.resolver(),
            parts.operations(),
            parts.connector(),
            parts.definitions(),
            parts.diskMoments(),
            snapshotsImpl,
            vmsImpl);
    this.owners = atOwner.owners();
    this.services =
        new EngineServices(
            disks,
            snapshots,
            clones,
            diffs,
            vms,
            vms::listed,
            snapshotsImpl::listComplete,
            atOwner::takeDisk,
            atOwner::takeVm,
            groups,
            new DefinitionEdits(context, parts.connector(), snapshots),
            new NextStartGuard(context, parts.connector()),
            new MirrorUpkeep(parts.mirrorDisks(), parts.vmProtection()));
    this.schedules = new SchedulesImpl(context, services);
    this.copies = new CopiesImpl(parts.replication(), services, schedules);
    this.host =
        new DiskHostImpl(
            parts.context(),
            parts.resolver(),
            parts.operations(),
            parts.sources(),
            parts.connector(),
            parts.staying(),
            parts.jobs(),
            parts.givenDisks());
  }

  /// See [Varve#open].
  public static Varve open(EngineConfig config) {
    return new Engine(
        EngineComponents.of(
            MetadataLogs.context(config, MigrationSteps.all()).withDomains(DomainLayers::needed)),
        false);
  }

  @Override
  public Varve view(ProgressListener progress, Set<String> pools) {
    return new Engine(parts.with(parts.context().forRequest(progress, pools)), true);
  }

  @Override
  public Varve forCommand(ProgressListener progress, Set<String> pools) {
    return new Engine(parts.with(parts.context().forRequest(progress, pools).forCommand()), true);
  }

  @Override
  public List<String> poolsWithDisk(String name) {
    return parts
        .context()
        .read(tx ->
            tx.disksNamed(name).stream()
                .flatMap(disk -> tx.pool(disk.pool()).stream())
                .map(PoolRow::name)
                .toList());
  }

  @Override
  public List<String> poolsOfVm(String name) {
    return Problems.guard(() -> new VmCatalog(parts.context()).pools(name));
  }

  @Override
  public Hypervisors hypervisors() {
    return new HypervisorsImpl(parts.context(), parts.connector(), parts.vmDisks());
  }

  @Override
  public Mirrors mirrors() {
    return new MirrorsImpl(parts.mirrorDisks(), parts.vmProtection());
  }

  @Override
  public Inspection inspection() {
    return new InspectionImpl(parts.context(), parts.connector(), disks());
  }

  @Override
  public VmDirectory vmDirectory() {
    return new VmDirectoryImpl(
        parts.context(), parts.operations(), parts.vmDisks(), parts.vmProtection(), schedules());
  }

  @Override
  public List<String> poolNames() {
    return parts.context().read(CatalogTx::pools).stream().map(PoolRow::name).toList();
  }

  @Override
  public List<PoolView> poolsWithoutSpace() {
    PoolViews views = new PoolViews(parts.context());
    return Problems.guard(
        () -> parts.context().read(CatalogTx::pools).stream().map(views::withoutSpace).toList());
  }

  @Override
  public Integrity integrity() {
    return new IntegrityImpl(
        parts.context(),
        parts.journal(),
        parts.resolver(),
        parts.operations(),
        parts.connector(),
        intakes()::rememberDiversions);
  }

  @Override
  public VmRollbacks rollbacks() {
    return vms.rollbacks();
  }

  @Override
  public VmTemplates templates() {
    return vms.clones();
  }

  @Override
  public VmGroups groups() {
    return groups;
  }

  @Override
  public VmIntakesImpl intakes() {
    return new VmIntakesImpl(
        parts.context(),
        parts.journal(),
        parts.operations(),
        parts.connector(),
        parts.vmDisks(),
        parts.reaper());
  }

  @Override
  public Pools pools() {
    return pools;
  }

  @Override
  public Disks disks() {
    return disks;
  }

  @Override
  public Snapshots snapshots() {
    return snapshots;
  }

  @Override
  public Clones clones() {
    return clones;
  }

  @Override
  public DiskData data() {
    return data;
  }

  @Override
  public Jobs jobs() {
    return jobs;
  }

  @Override
  public Space space() {
    return space;
  }

  @Override
  public Relocations relocations() {
    return new RelocationsImpl(
        parts.context(),
        parts.journal(),
        parts.resolver(),
        parts.operations(),
        parts.connector(),
        parts.vmDisks(),
        parts.imageFiles(),
        parts.vmProtection(),
        vms,
        parts.mirrorDisks(),
        parts.staleChains()::refreshAdopted);
  }

  @Override
  public Vms vms() {
    return vms;
  }

  @Override
  public Diffs diffs() {
    return diffs;
  }

  @Override
  public Upkeep upkeep() {
    return upkeep;
  }

  @Override
  public Schedules schedules() {
    return schedules;
  }

  @Override
  public Copies copies() {
    return copies;
  }

  @Override
  public DiskHost host() {
    return host;
  }

  @Override
  public GuestHost guests() {
    return guests;
  }

  @Override
  public SharedPools sharedPools() {
    return new SharedPoolsImpl(
        parts.context(), parts.resolver(), parts.connector(), parts.rescan(), parts.pools());
  }

  @Override
  public Takeovers takeovers() {
    return new TakeoversImpl(
        parts.context(),
        parts.resolver(),
        parts.operations(),
        parts.connector(),
        parts.vmDisks(),
        parts.definitions(),
        parts.migratingGuests());
  }

  @Override
  public Owners owners() {
    return owners;
  }

  @Override
  public Migrations migrations() {
    return new MigrationsImpl(parts.context(), parts.operations(), parts.connector());
  }

  @Override
  public Guests migratingGuests() {
    return parts.migratingGuests();
  }

  @Override
  public Verifications verifications() {
    return new VerificationsImpl(
        parts.context(),
        parts.resolver(),
        parts.connector(),
        vms,
        new TemporaryRestores(parts.context(), parts.resolver(), restores(), services.disks()));
  }

  @Override
  public Restores restores() {
    return new RestoresImpl(
        parts.context(),
        parts.resolver(),
        parts.connector(),
        parts.replication(),
        services,
        data,
        integrity(),
        parts.diskSnapshots());
  }

  @Override
  public void close() {
    if (!isView) {
      VmConnector.closeIdle();
      parts.spaces().close();
      parts.context().rows().close();
    }
  }

  @Override
  public void renewHostView() {
    parts.context().cache().clear();
  }
}
