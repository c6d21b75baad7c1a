// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin;

import io.varve.engine.Schedules;
import io.varve.engine.Upkeep;
import io.varve.engine.internal.access.AccessComponents;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.admin.cluster.GuestsImpl;
import io.varve.engine.internal.admin.cluster.MigrationsImpl;
import io.varve.engine.internal.admin.cluster.OwnerSnapshots;
import io.varve.engine.internal.admin.cluster.SharedPoolsImpl;
import io.varve.engine.internal.admin.cluster.TakeoversImpl;
import io.varve.engine.internal.admin.core.ComputeUndoSnapshots;
import io.varve.engine.internal.admin.core.JobsImpl;
import io.varve.engine.internal.admin.core.PoolsImpl;
import io.varve.engine.internal.admin.core.UpkeepImpl;
import io.varve.engine.internal.admin.core.VmDirectoryImpl;
import io.varve.engine.internal.admin.core.VmRenamer;
import io.varve.engine.internal.admin.doctor.InspectionImpl;
import io.varve.engine.internal.admin.doctor.Rescan;
import io.varve.engine.internal.disk.DiskComponents;
import io.varve.engine.internal.store.StoreComponents;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.VmComponents;
import io.varve.engine.shared.Migrations;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.Inspection;
import io.varve.engine.view.VmDirectory;

/// Wires the administration of pools and clusters, for one view of the engine.
public final class AdminComponents {
  public final PoolsImpl pools;
  public final JobsImpl jobs;
  public final Upkeep upkeep;
  public final OwnerSnapshots ownerSnapshots;
  public final Owners owners;

  private final StoreComponents store;
  private final AccessComponents access;
  private final DiskComponents disk;
  private final VmComponents vm;
  private final Rescan rescan;

  public AdminComponents(
      StoreComponents store, AccessComponents access, DiskComponents disk, VmComponents vm) {
    this.store = store;
    this.access = access;
    this.disk = disk;
    this.vm = vm;
    Context context = store.context;
    Journal journal = store.journal;
    Resolver resolver = store.resolver;
    OperationRunner operations = access.operations;
    VmConnector connector = access.connector;
    DiskComponents.Merges merges = disk.merges;
    rescan = new Rescan(context, journal, disk.rename);
    pools =
        new PoolsImpl(
            context,
            journal,
            resolver,
            merges.reaper(),
            disk.rename,
            merges.compaction(),
            vm.staleChains,
            access.jobs,
            rescan,
            new ComputeUndoSnapshots(context, vm.snapshots, vm.vms));
    jobs =
        new JobsImpl(
            context,
            resolver,
            merges.compaction(),
            merges.deferred(),
            merges.punchFirst().postponed(),
            vm.staleChains,
            access.jobs,
            disk.trash);
    upkeep =
        new UpkeepImpl(
            context,
            journal,
            resolver,
            operations,
            connector,
            vm.adopt,
            merges.compaction(),
            rescan,
            access.vmDisks);
    ownerSnapshots =
        new OwnerSnapshots(
            context,
            resolver,
            operations,
            connector,
            access.definitions,
            disk.diskMoments,
            vm.snapshots,
            vm.vms);
    owners = ownerSnapshots.owners();
  }

  public Inspection inspection() {
    return new InspectionImpl(store.context, access.connector, disk.disks);
  }

  public VmDirectory vmDirectory(Schedules schedules) {
    return new VmDirectoryImpl(
        store.context,
        new VmRenamer(
            store.context, access.operations, access.connector, access.vmDisks, disk.disks),
        vm.protection,
        schedules);
  }

  public SharedPools sharedPools() {
    return new SharedPoolsImpl(store.context, store.resolver, access.connector, rescan, pools);
  }

  public Migrations migrations() {
    return new MigrationsImpl(store.context, access.operations, access.connector);
  }

  public GuestsImpl migratingGuests() {
    return new GuestsImpl(store.context, store.resolver, access.connector, access.vmDisks, vm.vms);
  }

  public Takeovers takeovers() {
    return new TakeoversImpl(
        store.context,
        store.resolver,
        access.operations,
        access.connector,
        access.vmDisks,
        access.definitions,
        migratingGuests());
  }
}
