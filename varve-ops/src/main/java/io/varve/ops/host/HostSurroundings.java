// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.host;

import static io.varve.api.recovery.HostRestorePart.NETWORK;
import static io.varve.api.recovery.HostRestorePart.STORAGE_POOL;

import io.varve.api.recovery.HostRestoreStep;
import io.varve.api.recovery.RestoreHost;
import io.varve.engine.recovery.PlannedRestores;
import io.varve.ops.OperationContext;
import io.varve.ops.goal.Goal;
import io.varve.ops.goal.StoredNetwork;
import io.varve.ops.goal.StoredPool;
import io.varve.ops.protection.HostSettings;
import io.varve.ops.recovery.RestoreHandlers;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;

/// The libvirt networks and storage pools that the VMs of a host need.
///
/// @param source as a destination
/// @param newestFirst the settings of the VMs. The first that has a network or a pool defines it
record HostSurroundings(
    RestoreHost request, OperationContext context, String source, List<HostSettings> newestFirst) {
  List<Goal> goals() {
    Map<String, StoredNetwork> networks = new TreeMap<>();
    Map<String, StoredPool> pools = new TreeMap<>();
    for (HostSettings each : newestFirst) {
      each.networks().forEach(it -> networks.putIfAbsent(it.name(), it));
      each.storagePools().forEach(it -> pools.putIfAbsent(it.name(), it));
    }
    networks.keySet().removeAll(RestoreHandlers.networks(request.network()).keySet());
    List<Goal> goals = new ArrayList<>();
    networks.values().forEach(it -> goals.add(Goal.of(source, request, it)));
    pools.values().forEach(it -> goals.add(Goal.of(source, request, it)));
    return goals;
  }

  List<HostRestoreStep> restore(PlannedRestores planned) {
    List<HostRestoreStep> steps = new ArrayList<>();
    for (Goal goal : goals()) {
      StoredNetwork network = goal.network();
      if (request.dryRun() && network != null && network.active()) {
        planned.addNetwork(network.name());
      }
      String name =
          network != null ? network.name() : Objects.requireNonNull(goal.storagePool()).name();
      Attempts.attempt(
          steps,
          network != null ? NETWORK : STORAGE_POOL,
          name,
          () ->
              name
                  + ": "
                  + goal.restore(
                          context.internals().hypervisors(), context.home(), request.dryRun())
                      .summary());
    }
    return steps;
  }
}
