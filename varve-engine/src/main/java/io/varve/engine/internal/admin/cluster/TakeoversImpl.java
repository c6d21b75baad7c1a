// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.DiskAddress;
import io.varve.engine.ProblemCode;
import io.varve.engine.RefusedException;
import io.varve.engine.catalog.CatalogTx;
import io.varve.engine.catalog.DiskRow;
import io.varve.engine.catalog.PoolRow;
import io.varve.engine.internal.access.attach.DiskSeizure;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.RegisteredVm;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.access.machine.VmDisks;
import io.varve.engine.internal.store.host.CephMount;
import io.varve.engine.internal.store.host.NfsMount;
import io.varve.engine.internal.store.metadata.ClusterRow;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Fence;
import io.varve.engine.internal.store.pool.PoolDirectory;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.row.RowType;
import io.varve.engine.internal.store.tree.Layers;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.model.VmCloneChange;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.FirmwareCopy;
import io.varve.engine.shared.LockMonitor;
import io.varve.engine.shared.PortableVm;
import io.varve.engine.shared.TakeoverPolicy;
import io.varve.engine.shared.Takeovers;
import io.varve.engine.shared.VmPower;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.jspecify.annotations.Nullable;

/// Implements [Takeovers].
public final class TakeoversImpl implements Takeovers {
  private static final String KEY = "takeover";
  private static final RowType<TakeoverPolicy> POLICY =
      RowType.of(
          KEY,
          _ -> KEY,
          (row, out) -> out.constant(row.mode()).number(row.delay().toSeconds()),
          in ->
              new TakeoverPolicy(
                  in.constant(TakeoverPolicy.Mode.class), Duration.ofSeconds(in.number())));

  private record Stop(UUID host, UUID run) {
    static final RowType<Stop> ROWS =
        RowType.of(
            "server-stop",
            Stop::host,
            (row, out) -> out.id(row.host()).id(row.run()),
            in -> new Stop(in.id(), in.id()));
  }

  private final Resolver resolver;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final Context context;
  private final OwnerRows owners;
  private final PortableVms vms;

  public TakeoversImpl(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      VmConnector connector,
      VmDisks vmDisks,
      Definitions definitions,
      GuestsImpl migratingGuests) {
    this.resolver = resolver;
    this.operations = operations;
    this.connector = connector;
    this.context = context;
    this.owners = new OwnerRows(context, connector.writers().rows());
    this.vms =
        new PortableVms(
            context, resolver, connector, vmDisks, definitions, migratingGuests, owners);
  }

  private interface Action {
    void run() throws IOException;
  }

  private static void guarded(Action action) {
    Problems.guard(() -> {
      action.run();
      return true;
    });
  }

  private UUID id(String pool) {
    return resolver.pool(pool).row().id();
  }

  @Override
  public TakeoverPolicy policy(String pool) {
    UUID id = id(pool);
    return Problems.guard(() -> context.read(tx -> POLICY.in(tx, id).get(KEY)))
        .orElse(TakeoverPolicy.DEFAULT);
  }

  @Override
  public void setPolicy(String pool, TakeoverPolicy policy) {
    UUID id = id(pool);
    guarded(() ->
        context.write(tx -> {
          if (ClusterRow.of(tx, id).isEmpty()) {
            throw new RefusedException(
                ProblemCode.NOT_ALLOWED_HERE,
                "pool '" + pool + "' is not shared, so no other host can take its disks over",
                "Share it first; see varve help cluster.");
          }
          POLICY.in(tx, id).put(policy);
        }));
  }

  @Override
  public @Nullable String metadataServer(String pool) {
    return Problems.guard(() -> CephMount.metadataServer(resolver.pool(pool).root())).orElse(null);
  }

  @Override
  public @Nullable Duration lockLease(String pool) {
    return Problems.guard(() -> NfsMount.lease(resolver.pool(pool).root())).orElse(null);
  }

  @Override
  public LockMonitor monitorLocks() {
    return new SentinelLocks(() -> EngineCall.withCachedRows(this::openOnNfs), Fence::stillLocks);
  }

  private List<SentinelLocks.OpenDisk> openOnNfs() throws IOException {
    List<SentinelLocks.OpenDisk> open = new ArrayList<>();
    for (PoolRow pool : context.read(CatalogTx::pools)) {
      PoolDirectory poolDir = new PoolDirectory(pool);
      if (!poolDir.virtual() || !NfsMount.contains(poolDir.root())) {
        continue;
      }
      for (DiskOwner owner : context.read(tx -> owners.all(tx, pool.id()))) {
        if (owner.isExclusive() && owners.isSelf(owner.host())) {
          DiskRow disk = resolver.again(owner.disk(), owner.address()).disk();
          Path file = poolDir.file(Layers.active(context, disk));
          open.add(new SentinelLocks.OpenDisk(disk.id(), owner.address(), poolDir.root(), file));
        }
      }
    }
    return open;
  }

  @Override
  public List<DiskOwner> ownedBy(UUID pool, UUID host) {
    return Problems.guard(() -> context.rows().readCurrent(pool, tx -> owners.all(tx, pool)))
        .stream()
        .filter(owner -> owner.host().id().equals(host))
        .toList();
  }

  @Override
  public boolean seize(DiskOwner owner, Runnable beforeCommit) {
    DiskSeizure seizure = new DiskSeizure(context, connector.writers().rows(), resolver);
    // Here and not in `recover`, which may fail, and which a repeated takeover leaves out.
    Runnable complete =
        () -> {
          guarded(() -> vms.dropStalePages(resolver.again(owner.disk(), owner.address())));
          beforeCommit.run();
        };
    return Problems.guard(() -> seizure.seize(owner, complete));
  }

  @Override
  public void recover(DiskAddress disk) {
    operations.onDisk(disk, _ -> true);
  }

  @Override
  public List<String> definedVms() {
    return Problems.guard(connector.catalog()::all).stream()
        .filter(RegisteredVm::hasDefinition)
        .map(RegisteredVm::name)
        .toList();
  }

  @Override
  public @Nullable UUID idOf(String vm) {
    return Problems.guard(() -> connector.catalog().id(vm)).orElse(null);
  }

  @Override
  public @Nullable UUID idOf(PortableVm vm) {
    return Problems.guard(() -> vms.id(vm)).orElse(null);
  }

  @Override
  public Map<UUID, String> registered() {
    return Problems.guard(connector.catalog()::connected);
  }

  @Override
  public boolean isRemoved(UUID vm) {
    return Problems.guard(() -> vms.isRemoved(vm));
  }

  @Override
  public List<String> poolsOf(PortableVm vm) {
    return Problems.guard(() -> vms.pools(vm));
  }

  @Override
  public VmPower power(String vm) {
    return Problems.guard(() -> vms.power(vm));
  }

  @Override
  public @Nullable PortableVm describe(String vm) {
    return Problems.guard(() -> EngineCall.withCachedRows(() -> vms.describe(vm))).orElse(null);
  }

  @Override
  public List<VmCloneChange> define(PortableVm vm) {
    return Problems.guard(() -> vms.define(vm));
  }

  @Override
  public @Nullable FirmwareCopy saveFirmware(UUID id, PortableVm vm, @Nullable FirmwareCopy last) {
    return Problems.guard(() -> vms.saveFirmware(id, vm, last)).orElse(null);
  }

  @Override
  public void restoreFirmware(UUID id, PortableVm vm, FirmwareCopy copy) {
    guarded(() -> vms.restoreFirmware(id, vm, copy));
  }

  @Override
  public void deleteFirmware(UUID id, String pool) {
    guarded(() -> new FirmwareCopies(context).delete(resolver.pool(pool), id));
  }

  @Override
  public List<String> unregistered(String hypervisor) {
    return Problems.guard(() -> vms.unregistered(hypervisor));
  }

  @Override
  public void register(PortableVm vm) {
    guarded(() -> vms.register(vm));
  }

  @Override
  public void start(PortableVm vm) {
    guarded(() -> vms.start(vm));
  }

  @Override
  public boolean powerOff(String vm) {
    return Problems.guard(() -> vms.powerOff(vm));
  }

  @Override
  public void abandon(String vm) {
    guarded(() -> vms.abandon(vm));
  }

  @Override
  public boolean differsOnlyInLayers(String vm, PortableVm other) {
    return Problems.guard(() -> vms.differsOnlyInLayers(vm, other));
  }

  @Override
  public @Nullable LocalCopy localCopy(String vm) {
    return Problems.guard(() -> vms.localCopy(vm)).orElse(null);
  }

  @Override
  public void requireUnused(PortableVm vm) {
    guarded(() -> vms.requireUnused(vm));
  }

  @Override
  public void recordStop(String pool, UUID run) {
    UUID id = id(pool);
    guarded(() -> context.write(tx -> Stop.ROWS.in(tx, id).put(new Stop(owners.self().id(), run))));
  }

  @Override
  public boolean hasStopped(String pool, UUID host, UUID run) {
    UUID id = id(pool);
    return Problems.guard(() -> context.read(tx -> Stop.ROWS.in(tx, id).get(host)))
        .filter(stop -> stop.run().equals(run))
        .isPresent();
  }
}
