// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.protection;

import io.varve.api.relocate.RelocatedDisk;
import io.varve.engine.RefusedException;
import io.varve.engine.StoreException;
import io.varve.engine.model.Schedule;
import io.varve.engine.model.VmView;
import io.varve.engine.replica.Destination;
import io.varve.engine.view.Mirrors;
import io.varve.engine.vm.VmBackup;
import io.varve.ops.Addresses;
import io.varve.ops.OperationContext;
import io.varve.ops.vm.VmAddresses;
import java.io.IOException;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/// Collects what the plan of one VM will store, for the [SpaceForecast]. For one thread.
final class VmForecast {
  private final OperationContext context;
  private final SpaceForecast space;
  private final Set<String> disks;

  /// The devices that its snapshots will have.
  private final Set<String> devices = new LinkedHashSet<>();

  /// Null unless it is a libvirt domain.
  private @Nullable String address;

  /// What its first mirrors need; null if it gets none.
  private Mirrors.@Nullable Space firstMirrors;

  private boolean hasSnapshot = true;

  /// @param disks the addresses of its disks, which the planner fills in
  VmForecast(OperationContext context, SpaceForecast space, Set<String> disks) {
    this.context = context;
    this.space = space;
    this.disks = disks;
  }

  void inPools(@Nullable VmView known, @Nullable String domain) {
    address = domain == null ? null : VmAddresses.LIBVIRT + domain;
    if (known != null) {
      known.disks().stream()
          .filter(disk -> disk.disk() != null)
          .forEach(disk -> devices.add(disk.device()));
    }
  }

  void adopted(List<RelocatedDisk> moved) {
    for (RelocatedDisk disk : moved) {
      devices.add(disk.device());
      space.store(Addresses.pool(disk.to()), disk.copyBytes());
    }
  }

  void mirrored(MirrorSteps mirrors) {
    firstMirrors = mirrors.preview().space();
    address = mirrors.address();
    mirrors.preview().disks().stream()
        .map(Mirrors.Disk::device)
        .filter(device -> !device.equals(VmBackup.NO_DISK))
        .forEach(devices::add);
  }

  /// Call it after the step of the snapshot was added.
  ///
  /// @param isNew it gets its first schedule, so a snapshot is due
  void snapshot(ProtectionPlan plan, boolean isNew) {
    List<String> pools = disks.stream().map(Addresses::pool).distinct().toList();
    if (firstMirrors != null) {
      hasSnapshot = space.firstMirrors(plan, pools.getFirst(), firstMirrors);
    } else if (isNew) {
      pools.forEach(pool -> space.snapshot(plan, pool, Schedule.USUAL_STOP));
    }
  }

  /// Call it after the step of a transfer was added.
  void transfer(ProtectionPlan plan, Destination to) throws IOException {
    if (hasSnapshot && !(to.isLocalPool() && hasReplica(to))) {
      space.firstTransfer(plan, to, this::dataBytes);
    }
  }

  /// A pool that has had a transfer, even one that was forgotten since, gets only the changes.
  private boolean hasReplica(Destination to) {
    // The checks report a pool that cannot be read.
    if (context.varve().copies().list((_, _) -> {}).stream()
        .anyMatch(copy ->
            disks.contains(copy.disk())
                && copy.to().equals(to.toString())
                && copy.last() != null)) {
      return true;
    }
    return context.internals().poolsWithoutSpace().stream()
            .anyMatch(pool -> pool.name().equals(to.name()) && pool.problem() == null)
        && context.varve().disks().list(to.name()).stream()
            .anyMatch(disk -> disks.stream().anyMatch(own -> own.endsWith("/" + disk.name())));
  }

  private long dataBytes() {
    if (firstMirrors != null) {
      return firstMirrors.bytes();
    }
    try {
      return address == null
          ? 0
          : context.internals().mirrors().estimateData(address, List.copyOf(devices));
    } catch (RefusedException | StoreException e) {
      context.warn("the space for the first transfer was not checked: " + e.reason());
      return 0;
    }
  }
}
