// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.system;

import io.varve.engine.Varve;
import io.varve.engine.model.CopyView;
import io.varve.engine.model.DiskView;
import io.varve.engine.model.JobView;
import io.varve.engine.model.PoolView;
import io.varve.engine.model.VmView;
import io.varve.ops.OperationContext;
import io.varve.ops.sharing.OwnerHosts;
import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// What the overview is computed from.
///
/// @param disks by address
/// @param heldBySnapshots by the disk's address; a disk is missing if its figure is unknown
/// @param replicas by the disk's address
/// @param jobs including the finished ones
record Inventory(
    Instant time,
    List<PoolView> pools,
    Map<String, DiskView> disks,
    List<VmView> vms,
    Map<String, Long> heldBySnapshots,
    Map<String, List<CopyView>> replicas,
    List<JobView> jobs,
    OwnerHosts owners,
    Promises promises,
    Gaps gaps) {

  static Inventory read(OperationContext context, boolean withSpace) {
    Varve varve = context.varve();
    Gaps gaps = new Gaps(context::warn);
    List<PoolView> pools = varve.pools().list();
    Map<String, DiskView> disks = new TreeMap<>();
    Map<String, Long> held = new HashMap<>();
    for (PoolView pool : pools) {
      String name = pool.name();
      gaps.list("the disks of pool " + name, () -> varve.disks().list(name))
          .forEach(disk -> disks.put(disk.address(), disk));
      if (withSpace && pool.problem() == null) {
        held.putAll(
            gaps.attempt(
                "the space of pool " + name, () -> varve.space().heldBySnapshots(name), Map.of()));
      }
    }
    List<VmView> vms = gaps.list("the VMs", varve.vms()::list);
    Promises promises = Promises.read(context, pools, vms, gaps);
    OwnerHosts owners = OwnerHosts.of(context);
    return new Inventory(
        context.clock().instant(),
        pools,
        disks,
        gaps.list("the VMs", () -> vms.stream().map(owners::located).toList()),
        held,
        promises.replicas().stream()
            .collect(Collectors.groupingBy(CopyView::disk, TreeMap::new, Collectors.toList())),
        gaps.list("the jobs", () -> varve.jobs().list(null, true)),
        owners,
        promises,
        gaps);
  }

  /// The sum for these disks, or null if one of them is unknown.
  @Nullable Long heldBy(Collection<String> addresses) {
    return heldBySnapshots.keySet().containsAll(addresses)
        ? addresses.stream().mapToLong(disk -> heldBySnapshots.getOrDefault(disk, 0L)).sum()
        : null;
  }

  long ageSeconds(Instant since) {
    return Math.max(0, Duration.between(since, time).toSeconds());
  }
}
