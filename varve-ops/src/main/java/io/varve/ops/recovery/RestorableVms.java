// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.recovery;

import io.varve.api.recovery.ListRestorableVms;
import io.varve.api.recovery.RestorableSnapshot;
import io.varve.api.recovery.RestorableVm;
import io.varve.engine.model.PoolKind;
import io.varve.engine.model.PoolView;
import io.varve.engine.replica.Destination;
import io.varve.engine.replica.ReplicaDisk;
import io.varve.engine.replica.ReplicaInventory;
import io.varve.engine.replica.ReplicaReader;
import io.varve.engine.replica.ReplicaSnapshot;
import io.varve.ops.OperationContext;
import io.varve.ops.peer.Destinations;
import io.varve.ops.peer.ReplicaLinks;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.stream.Stream;

/// Lists the VMs that have replicas in a pool.
final class RestorableVms {
  private RestorableVms() {}

  static List<RestorableVm> list(ListRestorableVms request, OperationContext context)
      throws IOException {
    List<String> sources =
        request.source() != null
            ? List.of(request.source())
            : context.internals().poolsWithoutSpace().stream()
                .filter(pool -> pool.kind() == PoolKind.VIRTUAL && pool.problem() == null)
                .map(PoolView::name)
                .toList();
    List<RestorableVm> vms = new ArrayList<>();
    for (String source : sources) {
      Destination given = Destinations.parse(source);
      Destination pool = given.withoutDisk();
      try (ReplicaReader reader = ReplicaLinks.read(context, pool, true)) {
        vms.addAll(of(pool.toString(), reader.list()));
      }
    }
    return vms;
  }

  private static List<RestorableVm> of(String location, ReplicaInventory inventory) {
    Map<Object, List<ReplicaDisk>> byVm = new LinkedHashMap<>();
    for (ReplicaDisk disk : inventory.disks()) {
      if (disk.vm() != null) {
        byVm.computeIfAbsent(disk.vmId() == null ? disk.vm() : disk.vmId(), _ -> new ArrayList<>())
            .add(disk);
      }
    }
    return byVm.values().stream()
        .map(disks -> of(location, disks, inventory))
        .sorted(Comparator.comparing(RestorableVm::vm))
        .toList();
  }

  private static RestorableVm of(
      String location, List<ReplicaDisk> disks, ReplicaInventory inventory) {
    String vm = Objects.requireNonNull(disks.getFirst().vm());
    UUID id = disks.getFirst().vmId();
    Map<UUID, RestorableSnapshot> byState = new HashMap<>();
    for (ReplicaDisk disk : disks) {
      for (ReplicaSnapshot snapshot : disk.snapshots()) {
        inventory
            .stateOf(snapshot.id())
            .ifPresent(state ->
                byState.putIfAbsent(
                    state.id(),
                    new RestorableSnapshot(
                        snapshot.name(), state.taken(), snapshot.id().equals(disk.current()))));
      }
    }
    boolean ambiguous =
        id != null && inventory.disksOf(vm).stream().anyMatch(disk -> !id.equals(disk.vmId()));
    return new RestorableVm(
        vm,
        id,
        location,
        location + "/" + vm + (ambiguous ? "#" + id : ""),
        disks.stream().map(ReplicaDisk::name).toList(),
        inventory.states().stream()
            .flatMap(state -> Stream.ofNullable(byState.get(state.id())))
            .toList());
  }
}
