// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.admin.cluster;

import io.varve.engine.DiskAddress;
import io.varve.engine.internal.access.guard.Definitions;
import io.varve.engine.internal.access.job.OperationRunner;
import io.varve.engine.internal.access.machine.VmConnector;
import io.varve.engine.internal.disk.snapshot.DiskMoments;
import io.varve.engine.internal.disk.snapshot.SnapshotForwarding;
import io.varve.engine.internal.disk.snapshot.SnapshotsImpl;
import io.varve.engine.internal.store.lifecycle.PendingRemark;
import io.varve.engine.internal.store.pool.Context;
import io.varve.engine.internal.store.tree.Resolver;
import io.varve.engine.internal.vm.core.VmsImpl;
import io.varve.engine.model.Consistency;
import io.varve.engine.model.SnapshotKindChoice;
import io.varve.engine.model.SnapshotView;
import io.varve.engine.model.VmSnapshotOutcome;
import io.varve.engine.model.VmSnapshotSpec;
import io.varve.engine.shared.DiskOwner;
import io.varve.engine.shared.OtherHosts.Order;
import io.varve.engine.shared.OtherHosts.Taken;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/// Takes the snapshots of schedules and replication on the host that owns the disk.
public final class OwnerSnapshots {

  private final Context context;
  private final Resolver resolver;
  private final OperationRunner operations;
  private final VmConnector connector;
  private final DiskMoments diskMoments;
  private final SnapshotsImpl snapshots;
  private final VmsImpl vms;
  private final OwnersImpl owners;

  public OwnerSnapshots(
      Context context,
      Resolver resolver,
      OperationRunner operations,
      VmConnector connector,
      Definitions definitions,
      DiskMoments diskMoments,
      SnapshotsImpl snapshots,
      VmsImpl vms) {
    this.context = context;
    this.resolver = resolver;
    this.operations = operations;
    this.connector = connector;
    this.diskMoments = diskMoments;
    this.snapshots = snapshots;
    this.vms = vms;
    this.owners = new OwnersImpl(context, resolver, connector, definitions, vms, this);
  }

  public OwnersImpl owners() {
    return owners;
  }

  public SnapshotView takeDisk(
      DiskAddress disk, String name, SnapshotKindChoice kind, PendingRemark remark) {
    Order order = new Order(disk, null, name, remark.encode(), VmSnapshotSpec.PLAIN, Set.of());
    return kind == SnapshotKindChoice.AUTO
            && SnapshotForwarding.atOwner(context, resolver, connector, order).isPresent()
        ? snapshots.show(disk.at(name))
        : snapshots.take(disk, name, kind, remark);
  }

  public VmSnapshotOutcome takeVm(
      String vm,
      String name,
      VmSnapshotSpec spec,
      Set<DiskAddress> excluded,
      PendingRemark remark) {
    Optional<DiskOwner> owner =
        context.otherHosts().get() == null ? Optional.empty() : DiskOwner.deciding(owners.ofVm(vm));
    return owner
        .flatMap(each ->
            SnapshotForwarding.atOwner(
                context,
                resolver,
                connector,
                new Order(each.address(), vm, name, remark.encode(), spec, excluded)))
        .map(taken ->
            new VmSnapshotOutcome(
                vm,
                name,
                taken.disks().stream().map(disk -> snapshots.show(disk.at(name))).toList(),
                taken.left(),
                taken.reached(),
                Duration.ZERO,
                taken.troubles()))
        .orElseGet(() -> vms.snapshotter().take(vm, name, spec, excluded, remark));
  }

  /// See [Owners#take].
  Taken takeHere(Order order) {
    String vm = order.vm();
    String name = order.name();
    PendingRemark remark = PendingRemark.decode(order.remark());
    if (name == null) {
      name = operations.onDisk(order.disk(), diskMoments::takeTemporary);
    } else if (vm == null) {
      snapshots.take(order.disk(), name, SnapshotKindChoice.AUTO, remark);
    } else {
      VmSnapshotOutcome outcome =
          vms.snapshotter().take(vm, name, order.spec(), order.excluded(), remark);
      return new Taken(
          name,
          outcome.disks().stream().map(view -> DiskAddress.parseDisk(view.disk())).toList(),
          outcome.left(),
          outcome.reached(),
          outcome.troubles());
    }
    return new Taken(name, List.of(order.disk()), List.of(), Consistency.CRASH, List.of());
  }
}
