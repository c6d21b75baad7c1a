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
import io.varve.engine.file.HangGuard;
import io.varve.engine.integrity.Integrity;
import io.varve.engine.internal.access.AccessComponents;
import io.varve.engine.internal.access.guard.DomainLayers;
import io.varve.engine.internal.access.job.JobRunner;
import io.varve.engine.internal.access.machine.DiskWriters;
import io.varve.engine.internal.access.machine.VmCatalog;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.open.OpenSessions;
import io.varve.engine.internal.admin.AdminComponents;
import io.varve.engine.internal.admin.core.VmProtectionImpl;
import io.varve.engine.internal.admin.upgrade.MigrationSteps;
import io.varve.engine.internal.disk.DiskComponents;
import io.varve.engine.internal.disk.space.LayerSpaces;
import io.varve.engine.internal.protection.ProtectionComponents;
import io.varve.engine.internal.store.StoreComponents;
import io.varve.engine.internal.store.journal.Journal;
import io.varve.engine.internal.store.metadata.MetadataLogs;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.FreeSpaceGuard;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.PoolSupervisor;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.vm.VmComponents;
import io.varve.engine.internal.vm.refresh.ChainRefresh;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.Relocation;
import io.varve.engine.model.VmAdoptSpec;
import io.varve.engine.recovery.LocalVms;
import io.varve.engine.recovery.Restores;
import io.varve.engine.recovery.Verifications;
import io.varve.engine.replica.Replicas;
import io.varve.engine.serve.DiskHost;
import io.varve.engine.serve.GuestHost;
import io.varve.engine.shared.Guests;
import io.varve.engine.shared.Migrations;
import io.varve.engine.shared.Owners;
import io.varve.engine.shared.SharedPools;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.view.CloneUpkeep;
import io.varve.engine.view.DirectVms;
import io.varve.engine.view.DiskRollbacks;
import io.varve.engine.view.Hypervisors;
import io.varve.engine.view.Inspection;
import io.varve.engine.view.Internals;
import io.varve.engine.view.Mirrors;
import io.varve.engine.view.OwnJobs;
import io.varve.engine.view.ReleaseSpec;
import io.varve.engine.view.VmDirectory;
import io.varve.engine.view.VmGroups;
import io.varve.engine.view.VmIntakes;
import io.varve.engine.view.VmSchedules;
import io.varve.engine.view.VmSnapshotEdits;
import io.varve.engine.view.VmTemplates;
import io.varve.engine.view.VmTrash;
import io.varve.engine.vm.VmRollbacks;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;

/// The engine behind the facade. Each of its six parts wires itself; this class connects them, and
/// gives the lower parts the few services that the higher ones implement for them.
public final class Engine implements Varve, Internals {
  private final boolean isView;
  private final StoreComponents store;
  private final AccessComponents access;
  private final DiskComponents disk;
  private final VmComponents vm;
  private final ProtectionComponents protection;
  private final AdminComponents admin;

  public Engine(Context context) {
    this(
        context,
        new OpenSessions(context),
        new LayerSpaces(context::now, context.config().home()),
        new DiskWriters(context),
        false);
  }

  private Engine(
      Context context,
      OpenSessions sessions,
      LayerSpaces spaces,
      DiskWriters writers,
      boolean isView) {
    this.isView = isView;
    store = new StoreComponents(context);
    access =
        new AccessComponents(
            store,
            sessions,
            writers,
            (connector, definitions) -> new ChainRefresh(context, connector, definitions));
    disk = new DiskComponents(store, access, spaces);
    vm = new VmComponents(store, access, disk, new VmProtectionImpl(context, disk.replicaHolds));
    admin = new AdminComponents(store, access, disk, vm);
    protection =
        new ProtectionComponents(
            store, access, disk, vm, admin.ownerSnapshots::takeDisk, admin.ownerSnapshots::takeVm);
  }

  /// See [Varve#open].
  public static Varve open(EngineConfig config) {
    return new Engine(
        MetadataLogs.context(config, MigrationSteps.all()).withDomains(DomainLayers::needed));
  }

  /// For tests of the journal.
  public Journal journal() {
    return store.journal;
  }

  /// For tests of the jobs.
  public JobRunner jobRunner() {
    return access.jobs;
  }

  @Override
  public Varve view(ProgressListener progress, Set<String> pools) {
    return view(store.context.forRequest(progress, pools));
  }

  /// A view shares the open chains and the caches.
  private Varve view(Context context) {
    return new Engine(
        context, access.sessions, disk.spaces, access.connector.writers().with(context), true);
  }

  @Override
  public Varve forCommand(ProgressListener progress, Set<String> pools) {
    return view(store.context.forCommand(progress, pools));
  }

  @Override
  public void renewHostView() {
    store.context.cache().clear();
  }

  @Override
  public List<String> poolNames() {
    return store.poolNames();
  }

  @Override
  public Map<String, UUID> poolIds() {
    return store.poolIds();
  }

  @Override
  public List<PoolView> poolsWithoutSpace() {
    return store.poolsWithoutSpace();
  }

  @Override
  public List<String> poolsWithDisk(String name) {
    return store.poolsWithDisk(name);
  }

  @Override
  public List<String> poolsOfVm(String name) {
    return Problems.guard(() -> new VmCatalog(store.context).pools(name));
  }

  @Override
  public Optional<Path> unknownPoolOf(Path file) {
    return Problems.guard(
        () -> PoolDirectory.unknownAround(file, store.context.read(tx -> tx.pools())));
  }

  @Override
  public Pools pools() {
    return admin.pools;
  }

  @Override
  public Disks disks() {
    return disk.disks;
  }

  @Override
  public Snapshots snapshots() {
    return vm.snapshots;
  }

  @Override
  public Clones clones() {
    return disk.clones;
  }

  @Override
  public DiskData data() {
    return disk.data;
  }

  @Override
  public Diffs diffs() {
    return disk.diffs;
  }

  @Override
  public Upkeep upkeep() {
    return admin.upkeep;
  }

  @Override
  public Jobs jobs() {
    return admin.jobs;
  }

  @Override
  public Space space() {
    return disk.space;
  }

  @Override
  public Vms vms() {
    return vm.vms;
  }

  @Override
  public Schedules schedules() {
    return protection.schedules;
  }

  @Override
  public Copies copies() {
    return protection.replicas;
  }

  @Override
  public Relocations relocations() {
    return vm.relocations();
  }

  @Override
  public Integrity integrity() {
    return vm.integrity();
  }

  @Override
  public OwnJobs ownJobs() {
    return admin.jobs;
  }

  @Override
  public Inspection inspection() {
    return admin.inspection();
  }

  @Override
  public VmDirectory vmDirectory() {
    return admin.vmDirectory(protection.schedules);
  }

  @Override
  public CloneUpkeep cloneUpkeep() {
    return vm.vms.lifecycle();
  }

  @Override
  public VmTrash vmTrash() {
    return vm.trash;
  }

  @Override
  public Hypervisors hypervisors() {
    return vm.hypervisors();
  }

  @Override
  public <T> T supervised(Predicate<String> pools, HangGuard.Body<T> work) throws IOException {
    return new PoolSupervisor(store.context).runCalls(pools, work);
  }

  @Override
  public long usableSpace(Path folder) {
    return FreeSpaceGuard.in(store.context, folder).usable();
  }

  @Override
  public void requireSpace(Path folder, String what, long bytes) {
    FreeSpaceGuard.in(store.context, folder).require(what, bytes);
  }

  @Override
  public Relocation previewAdoption(VmAdoptSpec spec, Path parent) {
    return vm.relocations().previewAdoption(spec, parent);
  }

  @Override
  public Relocation release(ReleaseSpec spec, boolean dryRun) {
    return vm.relocations().release(spec, dryRun);
  }

  @Override
  public VmRollbacks rollbacks() {
    return vm.vms.rollbacks();
  }

  @Override
  public DiskRollbacks diskRollbacks() {
    return vm.snapshots;
  }

  @Override
  public VmTemplates templates() {
    return vm.vms.clones();
  }

  @Override
  public VmGroups groups() {
    return vm.groups;
  }

  @Override
  public VmSnapshotEdits snapshotEdits() {
    return vm.snapshotEdits;
  }

  @Override
  public VmIntakes intakes() {
    return vm.intakes();
  }

  @Override
  public DirectVms directVms() {
    return protection.directVms();
  }

  @Override
  public Mirrors mirrors() {
    return vm.mirrors();
  }

  @Override
  public VmSchedules vmSchedules() {
    return protection.schedules;
  }

  @Override
  public Replicas replicas() {
    return protection.replicas;
  }

  @Override
  public LocalVms localVms() {
    return protection.localVms();
  }

  @Override
  public Restores restores() {
    return protection.restores();
  }

  @Override
  public Verifications verifications() {
    return protection.verifications();
  }

  @Override
  public DiskHost diskHost() {
    return vm.diskHost;
  }

  @Override
  public GuestHost guestHost() {
    return vm.guestHost;
  }

  @Override
  public SharedPools sharedPools() {
    return admin.sharedPools();
  }

  @Override
  public Owners owners() {
    return admin.owners;
  }

  @Override
  public Migrations migrations() {
    return admin.migrations();
  }

  @Override
  public Guests migratingGuests() {
    return admin.migratingGuests();
  }

  @Override
  public Takeovers takeovers() {
    return admin.takeovers();
  }

  @Override
  public void close() {
    if (!isView) {
      VmConnector.closeIdle();
      disk.spaces.close();
      store.context.rows().close();
    }
  }
}
