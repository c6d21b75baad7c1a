// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.protection;

import io.varve.engine.internal.access.AccessComponents;
import io.varve.engine.internal.access.guard.NextStartGuard;
import io.varve.engine.internal.disk.DiskComponents;
import io.varve.engine.internal.protection.replication.CopiesImpl;
import io.varve.engine.internal.protection.replication.DirectVmsImpl;
import io.varve.engine.internal.protection.replication.ReplicationDependencies;
import io.varve.engine.internal.protection.restore.RestoresImpl;
import io.varve.engine.internal.protection.restore.TemporaryRestores;
import io.varve.engine.internal.protection.restore.VerificationsImpl;
import io.varve.engine.internal.protection.schedule.DefinitionEdits;
import io.varve.engine.internal.protection.schedule.EngineServices;
import io.varve.engine.internal.protection.schedule.SchedulesImpl;
import io.varve.engine.internal.store.StoreComponents;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.vm.VmComponents;
import io.varve.engine.internal.vm.mirror.MirrorUpkeep;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Replicas;
import io.varve.engine.view.DirectVms;
import io.varve.engine.view.VmSchedules;

/// Wires schedules, replication and restores, for one view of the engine.
public final class ProtectionComponents {
  public final VmSchedules schedules;
  public final Replicas replicas;

  private final StoreComponents store;
  private final AccessComponents access;
  private final DiskComponents disk;
  private final VmComponents vm;
  private final EngineServices services;
  private final ReplicationDependencies replication;

  /// The snapshotters forward to a disk's owner in a cluster, so a higher part implements them.
  public ProtectionComponents(
      StoreComponents store,
      AccessComponents access,
      DiskComponents disk,
      VmComponents vm,
      EngineServices.DiskSnapshotter diskSnapshotter,
      EngineServices.VmSnapshotter vmSnapshotter) {
    this.store = store;
    this.access = access;
    this.disk = disk;
    this.vm = vm;
    Context context = store.context;
    services =
        new EngineServices(
            disk.disks,
            vm.snapshots,
            disk.clones,
            vm.vms,
            vm.trash,
            vm.vms::listed,
            vm.snapshots::listComplete,
            vm.snapshots::undoSnapshots,
            diskSnapshotter,
            vmSnapshotter,
            vm.groups,
            new DefinitionEdits(context, access.connector, vm.snapshots),
            new NextStartGuard(context, access.connector),
            new MirrorUpkeep(vm.mirrorDisks, vm.protection),
            this::verifications);
    replication =
        new ReplicationDependencies(
            context,
            store.journal,
            store.resolver,
            access.operations,
            access.sources,
            disk.snapshotViews,
            disk.revert,
            disk.merges.reaper(),
            disk.streams.receive(),
            disk.replicaHolds);
    schedules = new SchedulesImpl(context, services);
    replicas = new CopiesImpl(replication, services, schedules);
  }

  public DirectVms directVms() {
    return new DirectVmsImpl(store.context, vm.mirrorDisks, vm.snapshots, disk.replicaHolds);
  }

  public LocalVms localVms() {
    return restores().localVms(vm.reattachment());
  }

  public RestoresImpl restores() {
    return new RestoresImpl(
        store.context,
        store.resolver,
        access.connector,
        replication,
        services,
        disk.data,
        vm.integrity(),
        disk.diskSnapshots);
  }

  public Verifications verifications() {
    return new VerificationsImpl(
        store.context,
        store.resolver,
        access.connector,
        vm.vms,
        new TemporaryRestores(store.context, store.resolver, restores(), disk.disks));
  }
}
