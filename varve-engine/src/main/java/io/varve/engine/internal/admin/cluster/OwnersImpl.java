// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.attach.OwnerRows;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.machine.RecordedDisk;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.pool.EngineCall;
import io.varve.engine.internal.store.pool.Problems;
import io.varve.engine.internal.store.readers.LayerReaders;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.Host;
import io.varve.engine.shared.OtherHosts;
import io.varve.engine.shared.Owners;
import java.util.List;
import java.util.Objects;
import java.util.UUID;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/// The owners of disks, for the dispatcher, migrations and takeovers.
final class OwnersImpl implements Owners {

  private final Context context;
  private final Resolver resolver;
  private final VmConnector connector;
  private final Definitions definitions;
  private final VmsImpl vms;
  private final OwnerRows rows;
  private final OwnerSnapshots snapshots;

  OwnersImpl(
      Context context,
      Resolver resolver,
      VmConnector connector,
      Definitions definitions,
      VmsImpl vms,
      OwnerSnapshots snapshots) {
    this.snapshots = snapshots;
    this.context = context;
    this.resolver = resolver;
    this.connector = connector;
    this.definitions = definitions;
    this.vms = vms;
    this.rows = new OwnerRows(context, connector.writers().rows());
  }

  @Override
  public void connect(OtherHosts hosts) {
    context.otherHosts().set(hosts);
  }

  @Override
  public OtherHosts.Taken take(OtherHosts.Order order) {
    return snapshots.takeHere(order);
  }

  @Override
  public OtherHosts.Readers readers(UUID layer, UUID above) {
    return Problems.guard(() -> LayerReaders.scan(layer, above, true));
  }

  @Override
  public void recordVms() {
    Problems.guard(() -> {
      new OwnerMonitor(context, connector, definitions, vms, rows).recordVms();
      return true;
    });
  }

  @Override
  public Consumer<Consumer<String>> monitor() {
    return new OwnerMonitor(context, connector, definitions, vms, rows);
  }

  @Override
  public Host self() {
    return rows.self();
  }

  @Override
  public @Nullable DiskOwner of(DiskAddress disk) {
    return Problems.guard(() -> EngineCall.withCachedRows(() -> rows.of(resolver.disk(disk))))
        .orElse(null);
  }

  @Override
  public List<DiskOwner> list() {
    return Problems.guard(() ->
        context.read(
            tx -> tx.pools().stream().flatMap(pool -> rows.all(tx, pool.id()).stream()).toList()));
  }

  @Override
  public List<DiskOwner> ofVm(String vm) {
    return Problems.guard(() ->
        EngineCall.withCachedRows(() -> {
          List<UUID> disks =
              connector.catalog().requireListed(vm).recordedDisks().stream()
                  .filter(disk -> !disk.address().contains("@"))
                  .map(RecordedDisk::id)
                  .filter(Objects::nonNull)
                  .toList();
          return context.read(tx ->
              disks.stream()
                  .flatMap(id -> tx.disk(id).flatMap(disk -> rows.of(tx, disk.pool(), id)).stream())
                  .toList());
        }));
  }

  @Override
  public List<DiskOwner> claim(List<DiskAddress> disks, @Nullable String vm) {
    return Problems.guard(() -> rows.claim(disks.stream().map(resolver::disk).toList(), vm));
  }
}
